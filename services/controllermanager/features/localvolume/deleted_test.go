package localvolume_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

func TestPodOfADeletedClaimStays(t *testing.T) {
	const (
		manual   = `standby=true placement={"standby":"b"} `
		armed    = `standby=true failover=automatic placement={"standby":"b","term":1,"armed":true} `
		stopping = `placement={"move":{"to":"b","stopping":true}} `
	)
	for name, test := range map[string]struct {
		volume string
		change func(*world)
		want   string
	}{
		"move":                {`move-to=b`, func(*world) {}, "The move failed"},
		"deleted in mid-move": {stopping + `move-to=b`, func(*world) {}, "a{former:[{node:b}],problem:The move failed"},
		"promotion":           {manual + `promote=0`, down("a"), "The promotion failed"},
		"failover":            {armed, down("a"), "The promotion is waiting"},
		"lost data":           {armed + `data-lost=gone`, func(*world) {}, "The promotion is waiting"},
	} {
		w := newWorld()
		test.change(w)
		other := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: "nfs"}
		g := localvolume.Group{
			Volumes: []*corev1.PersistentVolume{volume("0", test.volume)}, Pods: []*corev1.Pod{w.pod}, Held: []volumebinding.Held{{Claim: other}},
		}
		steps := localvolume.Decide(g, w, time.Time{})
		checkReasons(t, name, steps)
		got := describe(steps)
		if len(steps) != 1 || !strings.Contains(got, "evict=0 delete=0") || !strings.Contains(got, test.want+": PersistentVolumeClaim shop/nfs") {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestCopiesOfAReleasedVolume(t *testing.T) {
	const (
		standby = `standby=true placement={"standby":"b"} `
		former  = `placement={"former":[{"node":"b"}]} `
		lost    = `data-lost=gone `
	)
	same, nodeDeleted := func(*world) {}, func(w *world) { delete(w.nodes, "a") }
	for name, test := range map[string]struct {
		volume            string
		change            func(*world)
		deleted, retained bool
		want              string
	}{
		"primary has the data": {standby, same, false, false, `0s [{Alive a}] evict=0 delete=0 a{term:1}$`},
		"disk is lost":         {standby + lost, same, false, true, `0s [] evict=0 delete=0 a{standby:b}$`},
		"Node is deleted":      {standby, nodeDeleted, false, true, `0s [] evict=0 delete=0 a{standby:b}$`},
		"node is down":         {standby, down("a"), false, false, `a{standby:b,problem:The deletion is waiting`},
		"promoted by hand":     {standby + `promote=0`, down("a"), false, true, `[{HasCopy b}] evict=0 delete=0 b{epoch:1`},
		"also deleted":         {standby + lost, same, true, false, `0s [] evict=0 delete=0 a{term:1,former:[{node:b}]}$`},
		"copy is set aside":    {former, nodeDeleted, true, false, `0s [{Retire b}] evict=0 delete=0 a{}$`},
		"copy's node is down":  {former + lost, down("b"), true, false, `a{former:[{node:b}],problem:The deletion is waiting`},
		"primary may lack it":  {standby, same, true, false, "1m0s [] evict=0 delete=0 a{term:1,former:[{node:b}]}\n0s [{Alive a}]"},
	} {
		w, pv := newWorld(), volume("0", test.volume)
		test.change(w)
		pv.Status.Phase = corev1.VolumeReleased
		if test.deleted {
			pv.DeletionTimestamp = &metav1.Time{}
		}
		steps := localvolume.Decide(localvolume.Group{Volumes: []*corev1.PersistentVolume{pv}}, w, time.Time{})
		checkReasons(t, name, steps)
		if got := describe(steps); !strings.Contains(got, test.want) {
			t.Errorf("%s:\n got %s\nwant %s", name, got, test.want)
		} else if policy := steps[0].Write[0].Spec.PersistentVolumeReclaimPolicy; (policy == corev1.PersistentVolumeReclaimRetain) != test.retained {
			t.Errorf("%s: the reclaim policy is %s", name, policy)
		}
	}
}
