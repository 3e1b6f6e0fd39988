package restore

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// inGuardedWorld runs a test in a world whose writes pass the Guard.
func inGuardedWorld(t *testing.T, test func(t *testing.T, w *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var err error
		w.objects, err = objects.New(objects.Config{
			Kinds: w.objects.Kinds(), Replica: w.replica, Admission: admission.Options{Hooks: []admission.Hook{Guard{}}},
		})
		must(t, err)
		w.create(&storagev1.StorageClass{Name: "local", Provisioner: volumebinding.LocalProvisioner})
		test(t, w)
	})
}

func administrator() context.Context { return objectstest.As(pki.AdminIdentity()) }

// dormant leaves the PVC waiting for its data, without a volume and without a pod.
func (w *world) dormant() request {
	w.restoreCluster(true)
	w.addNode("new")
	w.destroy(stored.Get[corev1.Pod](w.view(), "pods", "default", "db"))
	r, _ := requestOf(w.view(), string(w.claim("default").UID))
	return r
}

func (w *world) destroy(obj registry.Object) {
	_, err := w.objects.Transact(w.ctx(), w.remove(obj), false)
	must(w.t, err)
}

// strip replaces an object with one that has no annotations.
func (w *world) strip(obj registry.Object) {
	obj.SetAnnotations(nil)
	_, err := w.objects.Update(administrator(), w.target(obj), obj, false)
	must(w.t, err)
}

// force changes the PVC and its volume without admission.
func (w *world) force(change func(step)) {
	s := step{claim: w.claim("default"), volume: w.volume("default")}
	change(s)
	must(w.t, w.store(w.ctx(), w.view(), s))
}

// forgetBackup leaves a volume that was in use, and has no backup.
func (w *world) forgetBackup() {
	w.force(func(s step) { s.volume.Annotations[localvolume.AnnotationPath] = "/v" })
	for _, v := range backup.AllVolumes(w.view()) {
		key := &storev1.Key{Resource: v.Key().Resource, Namespace: v.Place, Name: v.Handle}
		must(w.t, w.apply(w.ctx(), &storev1.Operation{Key: key, Action: storev1.Action_ACTION_DELETE}))
	}
}

func (w *world) reported(reason string) bool {
	events := slices.Collect(stored.List[corev1.Event](w.view(), "events", "default"))
	return slices.ContainsFunc(events, func(e *corev1.Event) bool { return e.Reason == reason && strings.HasPrefix(e.Name, "data.") })
}

// expectEnd runs the service, and checks what a client and the events say about a request.
func (w *world) expectEnd(r request, transferred bool) {
	w.t.Helper()
	w.run()
	got, _ := w.progress(w.view(), r)
	if (got.GetState() == restored) != transferred || w.reported("Restored") != transferred || (len(w.filled) > 0) != transferred {
		w.t.Errorf("filled %v, and reported %v", w.filled, got)
	}
	if pv := w.volume("default"); metav1.HasAnnotation(pv.ObjectMeta, plan.AnnotationRestoredFrom) != transferred {
		w.t.Errorf("the volume's annotations: %v", pv.Annotations)
	}
	if w.view().Count(table, "") > 0 {
		w.t.Errorf("the request has not ended: %v", got)
	}
}

func TestPendingRestoreSurvivesReplacedObjects(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		r := w.dormant()
		w.strip(w.claim("default"))
		claim := w.claim("default")
		if !volumebinding.Restores(claim) {
			t.Error("the PVC no longer waits")
		}
		claim.Spec.VolumeName = "other"
		if _, err := w.objects.Update(administrator(), w.target(claim), claim, false); !apierrors.IsForbidden(err) {
			t.Errorf("binding to another volume: %v", err)
		}
		w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
		w.strip(w.volume("default"))
		if !w.waits("default") {
			t.Error("the volume no longer waits")
		}
		w.expectEnd(r, true)
	})
}

func TestMissingAnnotationIsNoSuccess(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		r := w.dormant()
		w.force(func(s step) { s.claim.Annotations = nil })
		w.run()
		if !volumebinding.Restores(w.claim("default")) {
			t.Error("the PVC no longer waits")
		}
		w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
		w.force(func(s step) { s.volume.Annotations = nil })
		if got, _ := w.progress(w.view(), r); got.GetState() == restored {
			t.Errorf("before the transfer: %v", got)
		}
		w.expectEnd(r, true)
	})
}

func TestExistingDataIsNotReportedAsRestored(t *testing.T) {
	inGuardedWorld(t, func(_ *testing.T, w *world) {
		r := w.dormant()
		w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
		w.holder = "new"
		w.expectEnd(r, false)
	})
}

func TestBindingToAnotherVolumeCancelsTheRestore(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		r := w.dormant()
		pv := volumebinding.NewLocal(w.claim("default"), &storagev1.StorageClass{}, "new")
		pv.Name, pv.Annotations = "reserved", nil
		w.create(pv)
		w.force(func(s step) { s.claim.Spec.VolumeName = pv.Name })
		w.expectEnd(r, false)
		if !w.reported("RestoreCancelled") {
			t.Error("no warning")
		}
	})
}

func TestRecreatedClaim(t *testing.T) {
	for name, continues := range map[string]bool{"by a user": true, "by a controller": false} {
		t.Run(name, func(t *testing.T) {
			inGuardedWorld(t, func(t *testing.T, w *world) {
				w.dormant()
				old, ctx := w.claim("default"), administrator()
				w.destroy(old)
				if !continues {
					ctx = w.ctx()
				}
				claim := &corev1.PersistentVolumeClaim{Namespace: "default", Name: "data", Spec: old.Spec}
				_, err := w.objects.Create(ctx, objects.Target{Kind: w.target(claim).Kind, Namespace: "default"}, claim, false)
				must(t, err)
				w.strip(w.claim("default"))
				w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
				w.run()
				if (len(w.filled) == 1) != continues || w.reported("RestoreCancelled") == continues || w.waits("default") {
					t.Errorf("filled %v: %v", w.filled, w.volume("default"))
				}
			})
		})
	}
}

func TestVolumeWithoutBackupIsFoundOnAnotherNode(t *testing.T) {
	for name, late := range map[string]bool{"known node": false, "node that joins later": true} {
		t.Run(name, func(t *testing.T) {
			inGuardedWorld(t, func(t *testing.T, w *world) {
				w.forgetBackup()
				w.restoreCluster(false)
				if !w.waits("default") {
					t.Fatal("the pods do not wait")
				}
				if late {
					w.run()
					if w.waits("default") || !w.reported("RestoreIncomplete") {
						t.Errorf("a volume that may be empty: %v", w.volume("default"))
					}
				}
				w.holder = "new"
				w.addNode("new")
				w.run()
				if volumebinding.LocalHost(w.volume("default")) != "new" || w.waits("default") || w.view().Count(table, "") > 0 {
					t.Errorf("the volume: %v", w.volume("default"))
				}
			})
		})
	}
}

func TestVolumeWithoutBackupGetsNoEmptyReplacement(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		w.forgetBackup()
		var out strings.Builder
		c := Cluster{From: w.from, NewMachines: true, Out: &out}
		must(t, c.Preparer(t.Context(), "s", w.config.DataDir)(w.view(), w.replica.Store(), &backup.Summary{}))
		if !strings.Contains(out.String(), "cannot be restored from this backup: PVC default/data") {
			t.Errorf("output: %s", &out)
		}
		w.addNode("new")
		w.run()
		if w.volume("default") == nil || !w.waits("default") || !w.reported("RestoreIncomplete") {
			t.Errorf("the volume: %v", w.volume("default"))
		}
	})
}

// everywhere is a cluster in which each node has the volume's directory.
type everywhere struct{ Nodes }

func (everywhere) HasData(context.Context, *corev1.Node, string) (bool, error) { return true, nil }

func TestPromotedStandbyWinsOverTheReturningPrimary(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		w.addNode("standby")
		w.force(func(s step) { localvolume.SetPlacement(s.volume, localvolume.Placement{Standby: "standby"}) })
		w.restoreCluster(false)
		w.config.Nodes = everywhere{w}
		w.run()
		pv := w.volume("default")
		former := []localvolume.Former{{Node: "old", Diverged: true}}
		if volumebinding.LocalHost(pv) != "standby" || w.waits("default") || !slices.Equal(localvolume.PlacementOf(pv).Former, former) {
			t.Errorf("the volume: %v", pv)
		}
	})
}

func TestTerminatingVolumeInUseIsRestoredWithTheCluster(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		w.force(func(s step) {
			now := metav1.Now()
			s.claim.DeletionTimestamp, s.volume.DeletionTimestamp, s.claim.Status.Phase = &now, &now, corev1.ClaimBound
		})
		r := w.dormant()
		if w.claim("default").DeletionTimestamp != nil {
			t.Error("the PVC is still deleted")
		}
		w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
		w.force(func(s step) { s.volume.DeletionTimestamp = new(metav1.Now()) })
		w.expectEnd(r, true)
	})
}

func TestPendingRestoreSurvivesASecondRestore(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		w.dormant()
		r, _ := requestOf(w.view(), string(w.claim("default").UID))
		r.Data.Location = w.from.Location
		must(t, w.apply(w.ctx(), r.put()...))
		w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
		w.forgetBackup()
		w.from.Location, w.config.DataDir = t.TempDir(), t.TempDir() // The second cluster has another destination.
		w.restoreCluster(true)
		w.addNode("third")
		w.provision("default", "third", corev1.PersistentVolumeReclaimDelete)
		w.expectEnd(r, true)
		if policy := w.volume("default").Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimRetain {
			t.Errorf("the reclaim policy is %s", policy)
		}
	})
}

func TestPendingCloneSurvivesAReplacedVolume(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		w.force(func(s step) { localvolume.SetSource(s.volume, localvolume.Source{Volume: "other"}) })
		w.strip(w.volume("default"))
		if !w.waits("default") {
			t.Error("the volume no longer waits")
		}
	})
}

// followed returns the last report about a request.
func (w *world) followed(r request) (last *report) {
	ctx, cancel := context.WithTimeout(w.ctx(), 2*podTimeout)
	defer cancel()
	must(w.t, w.follow(ctx, []request{r}, func(now *report) error {
		last = now
		return nil
	}))
	return last
}

func TestDormantClaimWaitsOnlyForDataThatExists(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		finished := stored.Get[corev1.Pod](w.view(), "pods", "default", "db")
		r := w.dormant()
		w.create(&corev1.Pod{Namespace: "default", Name: "finished", Spec: finished.Spec})
		if got := w.followed(r); got.GetState() != waiting {
			t.Errorf("with the snapshot: %v", got)
		}
		must(t, os.RemoveAll(w.from.Location))
		if got := w.followed(r); got.GetState() != failed {
			t.Errorf("without the snapshot: %v", got)
		}
	})
}

func TestVolumeWithoutBackupDoesNotWaitForTransfers(t *testing.T) {
	node := &corev1.Node{}
	s := New(Config{})
	s.jobs["other"] = &job{cancel: func() {}, step: step{action: fill, node: node}, transfers: true}
	if s.busy(node, false) || !s.busy(node, true) {
		t.Error("only a transfer waits for another")
	}
}

func TestOnlyDataThatStaysOnOldMachinesIsLost(t *testing.T) {
	exclude := func(w *world) {
		w.forgetBackup()
		w.force(func(s step) { s.volume.Annotations[localvolume.AnnotationBackup] = "false" })
	}
	for name, c := range map[string]struct {
		prepare           func(*world)
		newMachines, lost bool
	}{
		"backed up":     {func(*world) {}, true, false},
		"not backed up": {(*world).forgetBackup, true, true},
		"no repository": {func(w *world) { must(w.t, os.RemoveAll(w.from.Location)) }, true, true},
		"excluded":      {exclude, true, false},
		"same machines": {(*world).forgetBackup, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			inGuardedWorld(t, func(t *testing.T, w *world) {
				c.prepare(w)
				lost := false
				cluster := Cluster{From: w.from, NewMachines: c.newMachines, Out: t.Output(), Lost: func(string) { lost = true }}
				must(t, cluster.Preparer(t.Context(), "s", w.config.DataDir)(w.view(), w.replica.Store(), &backup.Summary{}))
				if lost != c.lost {
					t.Errorf("lost: %t", lost)
				}
			})
		})
	}
}

func TestPodsFollowAVolumeAfterAnInterruptedStep(t *testing.T) {
	inGuardedWorld(t, func(t *testing.T, w *world) {
		w.addNode("new")
		w.restoreCluster(false)
		w.force(func(s step) {
			s.volume.Spec.NodeAffinity = localvolume.Affinity("new")
			localvolume.SetPlacement(s.volume, localvolume.Placement{Epoch: 1})
		})
		w.run()
		if pod := stored.Get[corev1.Pod](w.view(), "pods", "default", "db"); pod.Spec.NodeName != "" || w.waits("default") {
			t.Errorf("the pod is on %q: %v", pod.Spec.NodeName, w.volume("default"))
		}
	})
}
