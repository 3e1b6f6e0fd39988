package replica_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/replicatest"
	"github.com/musterhq/muster/internal/model/localvolume"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// withStandby runs a test once node b has a copy of two volumes that the pod "old" uses on node a.
func withStandby(t *testing.T, armed bool, test func(r *rig, a, b *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "data", "wal")
		r.must(nil, r.nodes["a"].mount("old"))
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Armed: armed})
		time.Sleep(5 * time.Second)
		r.expect("b", replica.Copy, "1")
		test(r, r.nodes["a"], r.nodes["b"])
	})
}

// stepsDuring returns the node's changes to its disk and kernel.
func (n *node) stepsDuring(f func()) (steps []string) {
	n.rig.locked(func() { n.steps = nil })
	f()
	n.rig.locked(func() { steps = n.steps })
	return steps
}

func TestOrdinaryVolumeCostsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "data")
		a := r.nodes["a"]
		r.locked(func() { a.apiDown = true })
		if steps := a.stepsDuring(func() { r.must(nil, a.mount("pod")); time.Sleep(time.Hour) }); len(steps) > 0 {
			t.Error(steps)
		}
	})
}

func TestIdleGroupIsOnlyConfirmed(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		r.write("a", "2")
		time.Sleep(time.Minute)
		r.expect("b", replica.Copy, "2")
		var sent []string
		received := b.stepsDuring(func() { sent = a.stepsDuring(func() { time.Sleep(time.Hour) }) })
		if len(sent)+len(received) > 0 {
			r.t.Errorf("an idle group caused %v and %v", sent, received)
		}
		r.locked(func() {
			if age := time.Since(r.probed["wal"]); age > time.Minute {
				r.t.Errorf("the condition is %v old", age)
			}
		})
	})
}

func TestReceiverCrashLeavesOneGeneration(t *testing.T) {
	for step, reached := 1, true; reached; step++ {
		withStandby(t, false, func(r *rig, a, b *node) {
			r.write("a", "2")
			r.locked(func() { b.crashAt = step })
			reached = len(b.stepsDuring(func() { time.Sleep(time.Minute) })) == step
			a.agent().stop()
			b.restart()
			r.place("b", localvolume.Placement{Epoch: 1, Term: 2})
			b.retry(b.activate)
			data, _ := b.Read("data", replica.Live)
			if data == replicatest.Torn || (!reached && data != "data 2") {
				r.t.Fatalf("step %d: the volume has %q", step, data)
			}
			r.expect("b", replica.Live, strings.TrimPrefix(data, "data "))
		})
	}
}

// retry repeats a call after restarting the nodes, one of which may have crashed.
func (n *node) retry(call func() error) {
	n.rig.t.Helper()
	if call() != nil {
		for _, other := range n.rig.nodes {
			other.restart()
		}
		n.rig.must(nil, call())
	}
}

func TestMoveSurvivesCrashes(t *testing.T) {
	for _, victim := range []string{"a", "c"} {
		for step, reached := 1, true; reached; step++ {
			withStandby(t, false, func(r *rig, a, _ *node) {
				c := r.nodes["c"]
				r.place("a", localvolume.Placement{Term: 2, Move: &localvolume.Move{To: "c", Stopping: true}})
				time.Sleep(time.Second)
				if a.seal("c") == nil || a.mount("new") == nil {
					r.t.Fatal("a stopping volume was sealed while in use, or mounted")
				}
				r.write("a", "last")
				a.Release("old")
				r.locked(func() { r.nodes[victim].crashAt = step })
				reached = step <= len(r.nodes[victim].stepsDuring(func() {
					a.retry(func() error { return a.seal("c") })
					r.place("c", localvolume.Placement{Epoch: 1, Term: 3, Former: []localvolume.Former{{Node: "a"}}})
					c.retry(c.activate)
					a.retry(a.retire)
				}))
				r.expect("c", replica.Live, "last")
				r.expect("a", replica.Live, "")
				if aside := append(a.Aside(), c.Aside()...); len(aside) > 0 {
					r.t.Errorf("step %d of %s: set aside %v", step, victim, aside)
				}
			})
		}
	}
}

func TestFormerPrimaryBecomesStandby(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		a.Release("old")
		r.place("a", localvolume.Placement{Standby: "b", Term: 1, Move: &localvolume.Move{To: "b", Stopping: true}})
		r.must(nil, a.seal("b"))
		r.place("b", localvolume.Placement{Epoch: 1, Standby: "a", Term: 2, Former: []localvolume.Former{{Node: "a"}}})
		time.Sleep(time.Minute)
		r.expect("a", replica.Copy, "")
		r.must(nil, a.retire())
		r.expect("a", replica.Copy, "1")
		r.place("b", localvolume.Placement{Epoch: 1, Standby: "a", Term: 2})
		r.must(nil, b.mount("new"))
		r.write("b", "2")
		time.Sleep(time.Minute)
		synctest.Wait() // The update is due at this instant.
		r.expect("a", replica.Copy, "2")
		if len(a.Aside()) > 0 {
			r.t.Error(a.Aside())
		}
	})
}

func TestGateRejectsWrongData(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		a.Release("old")
		if b.mount("pod") == nil {
			r.t.Error("the standby mounted the volume")
		}
		r.edit(func(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationPromote] = "0" })
		if a.mount("pod") == nil {
			r.t.Error("the primary mounted a volume whose promotion is requested")
		}
		r.place("a", localvolume.Placement{Epoch: 2, Term: 3})
		if a.mount("pod") == nil {
			r.t.Error("a former primary mounted the data of an old epoch")
		}
		r.place("c", localvolume.Placement{Epoch: 3, Term: 4})
		if r.nodes["c"].activate() == nil {
			r.t.Error("a node without a copy activated the volume")
		}
		r.expect("c", replica.Live, "")
	})
}

func TestOnlyThePrimarySends(t *testing.T) {
	withStandby(t, true, func(r *rig, _, _ *node) {
		peer, err := r.nodes["c"].peer("b")
		r.must(nil, err)
		stream, err := peer.Replicate(r.t.Context())
		r.must(nil, err)
		r.must(nil, stream.Send(&volumev1.ReplicateRequest{Volumes: r.refs()}))
		if _, err := stream.Recv(); status.Code(err) != codes.PermissionDenied {
			r.t.Errorf("Replicate returned %v", err)
		}
		leases, err := peer.Renew(r.t.Context(), &volumev1.RenewRequest{Volumes: r.refs()})
		if err != nil || slices.Contains(leases.GetGranted(), true) {
			r.t.Errorf("Renew returned %v, %v", leases, err)
		}
	})
}

func TestReinstalledPrimaryOverwritesNoCopy(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		a.agent().stop()
		a.Machine = replicatest.NewMachine()
		a.restart()
		time.Sleep(5 * time.Minute)
		r.expect("b", replica.Copy, "1")
		r.write("a", "restored")
		time.Sleep(2 * time.Minute)
		r.expect("b", replica.Copy, "restored")
		if !slices.Contains(b.Aside(), "data 1") {
			r.t.Errorf("the standby kept only %v", b.Aside())
		}
	})
}

// The primary has lost the volumes' directories, but not its records.
func TestRestoredVolumeOverwritesNoCopy(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		r.must(nil, a.agent().Replacing("data"))
		r.must(nil, a.agent().Replacing("wal"))
		r.write("a", "restored")
		time.Sleep(2 * time.Minute)
		r.expect("b", replica.Copy, "restored")
		if !slices.Contains(b.Aside(), "data 1") {
			r.t.Errorf("the standby kept only %v", b.Aside())
		}
	})
}

func TestRetireKeepsACopyThatIsNewerThanTheBackup(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		a.agent().stop()
		r.place("a", localvolume.Placement{Term: 2, Former: []localvolume.Former{{Node: "b"}}})
		a.Machine = replicatest.NewMachine()
		r.write("a", "restored")
		a.restart()
		r.must(nil, b.retire())
		if !slices.Contains(b.Aside(), "data 1") {
			r.t.Errorf("the standby kept only %v", b.Aside())
		}
	})
}

// The restored cluster does not know of a promotion, and reaches the promoted node's epoch with the older data.
func TestRetireKeepsDataFromAForgottenEpoch(t *testing.T) {
	withStandby(t, false, func(r *rig, a, b *node) {
		a.Release("old")
		r.place("b", localvolume.Placement{Epoch: 1, Term: 2})
		r.must(nil, b.activate())
		r.write("b", "newer")
		for epoch, move := range [][2]string{{"a", "c"}, {"c", "a"}} {
			from, to, p := r.nodes[move[0]], r.nodes[move[1]], localvolume.Placement{Epoch: int64(epoch)}
			r.place(from.host, localvolume.Placement{Epoch: p.Epoch, Move: &localvolume.Move{To: to.host, Stopping: true}})
			time.Sleep(time.Second)
			r.must(nil, from.seal(to.host))
			r.place(to.host, localvolume.Placement{Epoch: p.Epoch + 1, Former: []localvolume.Former{{Node: from.host}, {Node: "b"}}})
			r.must(nil, from.retire())
			if len(from.Aside()) > 0 {
				r.t.Errorf("node %s set aside %v", from.host, from.Aside())
			}
		}
		r.must(nil, b.retire())
		if !slices.Contains(b.Aside(), "data newer") {
			r.t.Errorf("the promoted node kept only %v", b.Aside())
		}
	})
}

// A backup that is older than a volume does not have its PersistentVolume, and the primary may be lost.
func TestCopySurvivesARestoreOfTheCluster(t *testing.T) {
	for name, restore := range map[string]func(*corev1.Node){
		"known node": func(n *corev1.Node) {
			n.Annotations = map[string]string{localvolume.AnnotationRestored: time.Now().Format(time.RFC3339)}
		},
		"new node": func(n *corev1.Node) { n.CreationTimestamp.Time = time.Now() },
	} {
		withStandby(t, false, func(r *rig, _, b *node) {
			r.edit(func(pv *corev1.PersistentVolume) {
				pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
			})
			time.Sleep(time.Minute)
			r.locked(func() { clear(r.volumes); b.apiDown = true })
			time.Sleep(time.Hour)
			r.locked(func() { restore(&b.object); b.apiDown = false })
			time.Sleep(time.Hour)
			if len(b.Aside()) != 2 {
				r.t.Errorf("%s: set aside: %v", name, b.Aside())
			}
		})
	}
}

func TestCopyOfDeletedVolume(t *testing.T) {
	for policy, kept := range map[corev1.PersistentVolumeReclaimPolicy]int{corev1.PersistentVolumeReclaimDelete: 0, corev1.PersistentVolumeReclaimRetain: 2} {
		withStandby(t, false, func(r *rig, _, b *node) {
			r.edit(func(pv *corev1.PersistentVolume) { pv.Spec.PersistentVolumeReclaimPolicy = policy })
			time.Sleep(time.Minute)
			r.locked(func() { clear(r.volumes); b.apiDown = true })
			time.Sleep(time.Hour)
			if _, exists := b.Read("data", replica.Copy); !exists {
				r.t.Fatal("the copy was removed without the API")
			}
			r.locked(func() { b.apiDown = false })
			time.Sleep(time.Hour)
			if _, exists := b.Read("data", replica.Copy); exists || len(b.Aside()) != kept {
				r.t.Errorf("%s: copy exists: %v; set aside: %v", policy, exists, b.Aside())
			}
		})
	}
}
