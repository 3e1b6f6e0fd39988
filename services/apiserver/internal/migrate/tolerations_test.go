package migrate_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	sixSeconds = `{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 6}`
	shortSpec  = `{nodeName: n1, containers: [{name: a, image: a}], tolerations: [` + sixSeconds + `]}`
)

func (c oldCluster) pod(name string) (*corev1.Pod, *state.Entry) {
	c.t.Helper()
	pod := new(corev1.Pod)
	e, ok := c.replica.Store().View().Get(state.Key{Resource: "pods", Namespace: "default", Name: name})
	if !ok || pod.Unmarshal(e.Value()) != nil {
		c.t.Fatalf("pod %s is missing", name)
	}
	return pod, e
}

func TestOnlyTheTolerationFromAdmissionIsLengthened(t *testing.T) {
	c := newCluster(t)
	for name, spec := range map[string]string{"plain": `{containers: [{name: a, image: a}]}`, "short": shortSpec} {
		template := `template: {metadata: {labels: {a: b}}, spec: ` + spec + `}`
		c.create("default", `replicaset {metadata: {name: `+name+`}, spec: {selector: {matchLabels: {a: b}}, `+template+`}}`,
			`replicationcontroller {metadata: {name: `+name+`}, spec: {`+template+`}}`)
	}
	owner := func(kind, name string) string {
		return `ownerReferences: [{apiVersion: v1, kind: ` + kind + `, name: ` + name + `, uid: u, controller: true}]`
	}
	cases := map[string]struct {
		metadata string
		want     int64
	}{
		"set":          {owner("ReplicaSet", "plain"), 300},
		"set-chose":    {owner("ReplicaSet", "short"), 6},
		"set-gone":     {owner("ReplicaSet", "gone"), 300},
		"rc":           {owner("ReplicationController", "plain"), 300},
		"rc-chose":     {owner("ReplicationController", "short"), 6},
		"stateful-set": {owner("StatefulSet", "plain"), 6},
		"orphan":       {"generateName: orphan-", 300},
		"bare":         {"labels: {a: b}", 6},
	}
	want, indexes := map[string]*corev1.Pod{}, map[string][]string{}
	for name, tc := range cases {
		c.create("default", `pod {metadata: {name: `+name+`, `+tc.metadata+`}, spec: `+shortSpec+`}`)
		pod, e := c.pod(name)
		pod.Spec.Tolerations[0].TolerationSeconds = &tc.want
		want[name] = pod
		indexes[name] = e.Index()
	}
	sets := c.replica.Store().View().Mark("replicasets.apps", "")
	c.toFloor(nil)
	for name := range cases {
		got, e := c.pod(name)
		if !equality.Semantic.DeepEqual(got, want[name]) || !slices.Equal(e.Index(), indexes[name]) {
			t.Errorf("%s: got %v with index %q, want %v", name, got, e.Index(), want[name])
		}
	}
	if c.replica.Store().View().Mark("replicasets.apps", "") != sets {
		t.Error("a ReplicaSet has changed")
	}
}

func TestTolerationFollowsTheAdministratorsDefault(t *testing.T) {
	for name, tc := range map[string]struct {
		configMap string
		flag      *int64
		want      int64
	}{
		"flag":                  {flag: new(int64(60)), want: 60},
		"flag of six seconds":   {flag: new(int64(6)), want: 6},
		"setting and flag":      {configMap: "muster-settings", flag: new(int64(60)), want: 90},
		"other servers' flags":  {configMap: "muster-server-settings", want: 90},
		"own and others' flags": {configMap: "muster-server-settings", flag: new(int64(60)), want: 60},
	} {
		c := newCluster(t)
		if tc.configMap != "" {
			c.create("", `namespace {metadata: {name: kube-system}}`)
			c.create("kube-system", `configmap {metadata: {name: `+tc.configMap+`}, data: {default-unreachable-toleration-seconds: "90"}}`)
		}
		c.create("default", `pod {metadata: {name: a, generateName: a-}, spec: `+shortSpec+`}`)
		c.toFloor(tc.flag)
		pod, _ := c.pod("a")
		if got := *pod.Spec.Tolerations[0].TolerationSeconds; got != tc.want {
			t.Errorf("%s: %d seconds, want %d", name, got, tc.want)
		}
	}
}
