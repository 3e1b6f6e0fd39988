package node_test

import (
	"maps"
	"math"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/controllermanager/node"
)

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func withReady(status corev1.ConditionStatus) *corev1.Node {
	n := &corev1.Node{}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status}}
	return n
}

func TestNextCIDR(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster string
		taken   []string
		want    string // "" for an error
	}{
		"first":              {"10.244.0.0/16", nil, "10.244.0.0/24"},
		"next":               {"10.244.0.0/16", []string{"10.244.0.0/24"}, "10.244.1.0/24"},
		"gap":                {"10.244.0.0/16", []string{"10.244.0.0/24", "10.244.2.0/24"}, "10.244.1.0/24"},
		"larger one taken":   {"10.244.0.0/16", []string{"10.244.0.0/22"}, "10.244.4.0/24"},
		"part of one taken":  {"10.244.0.0/16", []string{"10.244.0.128/25"}, "10.244.1.0/24"},
		"full":               {"10.0.0.0/23", []string{"10.0.0.0/24", "10.0.1.0/24"}, ""},
		"too small":          {"10.0.0.0/25", nil, ""},
		"end of all numbers": {"255.255.255.0/24", []string{"255.255.255.0/24"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var nodes []*corev1.Node
			for _, s := range tc.taken {
				nodes = append(nodes, &corev1.Node{Spec: corev1.NodeSpec{PodCIDR: s}})
			}
			got, err := node.NextCIDR(netip.MustParsePrefix(tc.cluster), 24, nodes)
			if (err != nil) != (tc.want == "") || (err == nil && got.String() != tc.want) {
				t.Errorf("%v, %v; want %q", got, err, tc.want)
			}
		})
	}
}

func TestVerdict(t *testing.T) {
	answer := node.Report{Outcome: node.Responded, Ready: true}
	unready := node.Report{Outcome: node.Responded, Reason: "ContainerRuntimeNotReady"}
	noPlugin, apart := node.Report{Outcome: node.Responded, Reason: "KubeletNotReady"}, node.Report{Outcome: node.MachineUp}
	starting := node.Report{Outcome: node.Responded, Reason: "NetworkNotReady"}
	refused, silent := node.Report{Outcome: node.Refused}, node.Report{Outcome: node.NoResponse}
	stranger := node.Report{Outcome: node.WrongCluster}
	for name, tc := range map[string]struct {
		reports []node.Report // 25 seconds apart, the last one now
		want    corev1.ConditionStatus
	}{
		"answers":                       {[]node.Report{answer}, corev1.ConditionTrue},
		"answers, not ready":            {[]node.Report{answer, noPlugin}, corev1.ConditionFalse},
		"containerd restarts":           {[]node.Report{answer, unready, unready}, ""},
		"containerd stays down":         {[]node.Report{answer, unready, unready, unready}, corev1.ConditionFalse},
		"hangs for 25 seconds":          {[]node.Report{answer, apart, apart}, ""},
		"starts":                        {[]node.Report{answer, starting}, ""},
		"refuses, then starts for long": {[]node.Report{answer, refused, starting, starting}, corev1.ConditionFalse},
		"silent":                        {[]node.Report{answer, silent}, corev1.ConditionUnknown},
		"refuses":                       {[]node.Report{answer, refused}, ""},
		"refuses for 25 seconds":        {[]node.Report{answer, refused, refused}, ""},
		"refuses for 50 seconds":        {[]node.Report{answer, refused, refused, refused}, corev1.ConditionFalse},
		"refuses again after an answer": {[]node.Report{refused, refused, answer, refused}, ""},
		"silent, then refuses: begins":  {[]node.Report{silent, refused}, ""},
		"comes back":                    {[]node.Report{silent, answer}, corev1.ConditionTrue},
		"of another cluster, as after a restoration": {[]node.Report{stranger, stranger}, corev1.ConditionTrue},
		"gets its token":                {[]node.Report{stranger, refused, answer}, corev1.ConditionTrue},
		"gone to another cluster":       {[]node.Report{answer, stranger}, corev1.ConditionUnknown},
		"refused at first, then for 50": {[]node.Report{refused, refused, refused}, corev1.ConditionFalse},
		"reached by other nodes":        {[]node.Report{answer, apart, apart, apart}, corev1.ConditionFalse},
	} {
		t.Run(name, func(t *testing.T) {
			var h node.Health
			at := now
			for i, r := range tc.reports {
				at = now.Add(time.Duration(i) * 25 * time.Second)
				h = h.After(r, at)
			}
			v, decided, wait := h.Verdict(true, at)
			if _, decided, _ := h.Verdict(false, at); !decided {
				t.Error("a node that is not ready got a grace period")
			}
			if decided != (tc.want != "") || v.Status != tc.want || (decided == (wait > 0)) {
				t.Errorf("%q decided=%v wait=%v, want %q", v.Status, decided, wait, tc.want)
			}
		})
	}
}

// An address whose node was given up may have gone to a machine of another cluster. A new
// leader must not take that one for a node that awaits its token.
func TestNodeThatWasGivenUpAwaitsNoToken(t *testing.T) {
	for _, was := range []corev1.ConditionStatus{corev1.ConditionTrue, corev1.ConditionUnknown, corev1.ConditionFalse} {
		want := was
		if was == corev1.ConditionFalse {
			want = corev1.ConditionUnknown
		}
		v, _, _ := node.HealthOf(withReady(was)).After(node.Report{Outcome: node.WrongCluster}, now).Verdict(was == corev1.ConditionTrue, now)
		if v.Status != want {
			t.Errorf("one that was %s is %s, %s", was, v.Status, v.Reason)
		}
	}
}

func TestEvictAt(t *testing.T) {
	unreachable := corev1.Taint{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute, TimeAdded: new(metav1.NewTime(now.Add(-time.Minute)))}
	other := corev1.Taint{Key: "k", Value: "v", Effect: corev1.TaintEffectNoExecute}
	tolerate := func(key string, seconds ...int64) corev1.Toleration {
		tol := corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute}
		for _, s := range seconds {
			tol.TolerationSeconds = &s
		}
		return tol
	}
	const never = time.Duration(-1 << 62)
	for name, tc := range map[string]struct {
		taints []corev1.Taint
		tols   []corev1.Toleration
		want   time.Duration // from now
	}{
		"no taint":               {nil, nil, never},
		"only not to schedule":   {[]corev1.Taint{{Key: "k", Effect: corev1.TaintEffectNoSchedule}}, nil, never},
		"not tolerated":          {[]corev1.Taint{unreachable}, nil, 0},
		"tolerated for a while":  {[]corev1.Taint{unreachable}, []corev1.Toleration{tolerate(unreachable.Key, 300)}, 4 * time.Minute},
		"tolerated for ever":     {[]corev1.Taint{unreachable}, []corev1.Toleration{tolerate(unreachable.Key)}, never},
		"the shortest counts":    {[]corev1.Taint{unreachable, other}, []corev1.Toleration{tolerate("k", 7), tolerate(unreachable.Key, 90)}, 7 * time.Second},
		"one of two for ever":    {[]corev1.Taint{unreachable, other}, []corev1.Toleration{tolerate("k"), tolerate(unreachable.Key, 90)}, 30 * time.Second},
		"the first that matches": {[]corev1.Taint{unreachable}, []corev1.Toleration{tolerate("", 300), tolerate(unreachable.Key, 90), tolerate("")}, 4 * time.Minute},
		"for no time at all":     {[]corev1.Taint{other}, []corev1.Toleration{tolerate("k", 0)}, 0},
		"for ages":               {[]corev1.Taint{other}, []corev1.Toleration{tolerate("k", math.MaxInt64)}, math.MaxInt64 / time.Second * time.Second},
		"negative is at once":    {[]corev1.Taint{unreachable}, []corev1.Toleration{tolerate(unreachable.Key, -5)}, -time.Minute},
		"one of two tolerated":   {[]corev1.Taint{unreachable, other}, []corev1.Toleration{tolerate(unreachable.Key, 300)}, 0},
		"by value":               {[]corev1.Taint{other}, []corev1.Toleration{{Key: "k", Value: "v"}}, never},
		"by another value":       {[]corev1.Taint{other}, []corev1.Toleration{{Key: "k", Value: "w"}}, 0},
		"by another effect":      {[]corev1.Taint{other}, []corev1.Toleration{{Key: "k", Value: "v", Effect: corev1.TaintEffectNoSchedule}}, 0},
		"whatever key and value": {[]corev1.Taint{other}, []corev1.Toleration{{Operator: corev1.TolerationOpExists}}, never},
	} {
		t.Run(name, func(t *testing.T) {
			since := func(t *corev1.Taint) time.Time {
				if t.TimeAdded == nil {
					return now
				}
				return t.TimeAdded.Time
			}
			at, stays := node.EvictAt(&corev1.Pod{Spec: corev1.PodSpec{Tolerations: tc.tols}}, tc.taints, now, since)
			if stays != (tc.want == never) || (!stays && at.Sub(now) != tc.want) {
				t.Errorf("after %v, never=%v; want %v", at.Sub(now), stays, tc.want)
			}
		})
	}
}

// The tolerated time runs from when the pod came to the node, as far as that can be known.
func TestTolerationOfAPodThatCameLater(t *testing.T) {
	taint := corev1.Taint{Key: "k", Effect: corev1.TaintEffectNoExecute}
	tolerates := []corev1.Toleration{{Key: "k", Operator: corev1.TolerationOpExists, TolerationSeconds: ptr.To[int64](90)}}
	for name, tc := range map[string]struct{ bound, want time.Duration }{ // from now
		"before the taint":              {-time.Hour, 30 * time.Second},
		"after it":                      {-20 * time.Second, 71 * time.Second},
		"just now":                      {0, 91 * time.Second},
		"by a clock that is a day fast": {24 * time.Hour, 30 * time.Second},
	} {
		pod := &corev1.Pod{CreationTimestamp: metav1.NewTime(now.Add(tc.bound)), Spec: corev1.PodSpec{Tolerations: tolerates}}
		at, _ := node.EvictAt(pod, []corev1.Taint{taint}, now, func(*corev1.Taint) time.Time { return now.Add(-time.Minute) })
		if at.Sub(now) != tc.want {
			t.Errorf("bound %s: leaves after %v, want %v", name, at.Sub(now), tc.want)
		}
	}
}

// Manifests that are older than Kubernetes 1.14 choose nodes by other labels than today's.
func TestBetaLabels(t *testing.T) {
	for _, tc := range []struct{ has, missing map[string]string }{
		{nil, nil},
		{map[string]string{"mine": "1"}, nil},
		{map[string]string{"kubernetes.io/os": "linux", "kubernetes.io/arch": "arm64"}, map[string]string{"beta.kubernetes.io/os": "linux", "beta.kubernetes.io/arch": "arm64"}},
		{map[string]string{"kubernetes.io/os": "linux", "beta.kubernetes.io/os": "windows"}, map[string]string{"beta.kubernetes.io/os": "linux"}},
		{map[string]string{"kubernetes.io/os": "linux", "beta.kubernetes.io/os": "linux"}, nil},
	} {
		if got := node.MissingLabels(&corev1.Node{Labels: tc.has}); !maps.Equal(got, tc.missing) {
			t.Errorf("%v lacks %v, want %v", tc.has, got, tc.missing)
		}
	}
}

func TestTaintsKeepTimeAddedAndUnmanagedTaints(t *testing.T) {
	n := withReady(corev1.ConditionUnknown)
	n.Spec.Taints = []corev1.Taint{{Key: "mine", Effect: corev1.TaintEffectNoExecute}, {Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoExecute}}
	first := node.Taints(n, now)
	if first[1].TimeAdded == nil {
		t.Errorf("%s has no timeAdded", first[1].ToString())
	}
	if len(first) != 3 || first[0].Key != "mine" || first[2].Key != corev1.TaintNodeUnreachable || !first[2].TimeAdded.Time.Equal(now) {
		t.Fatalf("%+v", first)
	}
	n.Spec.Taints = first
	if again := node.Taints(n, now.Add(time.Hour)); !again[2].TimeAdded.Time.Equal(now) {
		t.Errorf("the time moved: %+v", again)
	}
	n.Status.Conditions[0].Status = corev1.ConditionTrue
	if left := node.Taints(n, now); len(left) != 1 || left[0].Key != "mine" {
		t.Errorf("a ready node has %+v", left)
	}
}
