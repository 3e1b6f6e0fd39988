package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// world is a cluster with the pod db, whose volume on node old has a backup. It also stands in for the agents.
type world struct {
	*Service
	t    *testing.T
	from storage.Config
	// holder is the node that has the volume's data, and silent is a node that does not respond.
	holder, silent string
	filled         []string
	audited        []string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) HasData(_ context.Context, node *corev1.Node, _ string) (bool, error) {
	if node.Name == w.silent {
		return false, fmt.Errorf("call: %w", status.Error(codes.Unavailable, "no route\x1b[2J to host"))
	}
	return node.Name == w.holder, nil
}

func (w *world) audit(_ context.Context, call audit.Call) func(error) {
	return func(error) { w.audited = append(w.audited, call.Verb+" "+call.Resource.Resource+"/"+call.Name) }
}

func (w *world) Restore(_ context.Context, node *corev1.Node, _ remote.Volume, _ int64, _ func(restic.Progress)) error {
	w.filled = append(w.filled, node.Name)
	return nil
}

func newWorld(t *testing.T) *world {
	o, replica := objectstest.New(t)
	w := &world{t: t, from: storage.Config{Location: t.TempDir()}}
	w.Service = New(Config{Name: "s", DataDir: t.TempDir(), Replica: replica, Objects: o, Nodes: w, Audit: w.audit, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	w.addNode("old")
	w.create(&corev1.PersistentVolumeClaim{Namespace: "default", Name: "data", Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
	}})
	w.provision("default", "old", corev1.PersistentVolumeReclaimRetain)
	w.create(&corev1.Service{Namespace: "default", Name: "db", Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 1}}}})
	w.create(&corev1.Pod{Namespace: "default", Name: "db", Finalizers: []string{"example.com/hold"}, Spec: corev1.PodSpec{
		NodeName: "old", Containers: []corev1.Container{{Name: "c", Image: "i"}},
		Volumes: []corev1.Volume{{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}},
	}})
	destination, err := storage.New(w.from)
	must(t, err)
	tree, err := destination.Tree()
	must(t, err)
	defer tree.Close()
	files, password := t.TempDir(), restic.NewPassword()
	must(t, os.WriteFile(filepath.Join(files, "blob"), []byte("content"), 0o600))
	repository, err := restic.Init(t.Context(), volumerepo.Backend(tree, "volumes/v"), password)
	must(t, err)
	saved, _, err := repository.Backup(t.Context(), files, restic.Snapshot{})
	must(t, err)
	for _, handle := range []string{w.volume("default").Name, backup.RegistryHandle} {
		v := backup.Volume{Place: "p", Handle: handle, Repository: "volumes/v", Password: password, Snapshot: saved.ID.String(), Taken: time.Now()}
		value, err := json.Marshal(v)
		must(t, err)
		must(t, w.apply(t.Context(), &storev1.Operation{Key: &storev1.Key{Resource: v.Key().Resource, Namespace: "p", Name: handle}, Action: storev1.Action_ACTION_PUT, Value: value}))
	}
	return w
}

func (w *world) view() state.View     { return w.replica.Store().View() }
func (w *world) ctx() context.Context { return asServer(w.t.Context(), "s") }

func (w *world) create(obj registry.Object) {
	w.t.Helper()
	target := w.target(obj)
	target.Name = ""
	_, err := w.objects.Create(w.ctx(), target, obj, false)
	must(w.t, err)
}

func (w *world) addNode(name string) {
	w.create(&corev1.Node{Name: name, Status: corev1.NodeStatus{
		NodeInfo:         corev1.NodeSystemInfo{KubeletVersion: "v1.37.0+muster"},
		DeclaredFeatures: nodefeatures.Declared(),
		Conditions:       []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
	}})
}

func (w *world) claim(namespace string) *corev1.PersistentVolumeClaim {
	return stored.Get[corev1.PersistentVolumeClaim](w.view(), claims, namespace, "data")
}

func (w *world) volume(namespace string) *corev1.PersistentVolume {
	return stored.Get[corev1.PersistentVolume](w.view(), volumes, "", w.claim(namespace).Spec.VolumeName)
}

// provision acts as the scheduler.
func (w *world) provision(namespace, node string, reclaim corev1.PersistentVolumeReclaimPolicy) {
	class := &storagev1.StorageClass{Name: "local", ReclaimPolicy: &reclaim}
	claim, pv := volumebinding.Bind(w.claim(namespace), volumebinding.NewLocal(w.claim(namespace), class, node))
	w.create(pv)
	_, err := w.objects.Update(w.ctx(), w.target(claim), claim, false)
	must(w.t, err)
}

// restoreCluster restores the cluster onto itself.
func (w *world) restoreCluster(newMachines bool) {
	c := Cluster{From: w.from, NewMachines: newMachines, Out: w.t.Output()}
	must(w.t, c.Preparer(w.t.Context(), "s", w.config.DataDir)(w.view(), w.replica.Store(), &backup.Summary{}))
}

func (w *world) run() {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	must(w.t, w.Run(ctx))
}

func (w *world) waits(namespace string) bool {
	_, waiting := localvolume.SourceOf(w.volume(namespace))
	return waiting
}

func TestClusterIsRestoredOntoNewMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.restoreCluster(true)
		if pod := stored.Get[corev1.Pod](w.view(), "pods", "default", "db"); pod == nil || pod.Spec.NodeName != "" || w.volume("default") != nil {
			t.Fatalf("the pod or its volume is still on the old node: %v", pod)
		}
		_, err := os.Stat(filepath.Join(w.config.DataDir, "images", "blob"))
		must(t, err)
		w.addNode("new")
		w.provision("default", "new", corev1.PersistentVolumeReclaimDelete)
		w.run()
		if len(w.filled) != 1 || w.waits("default") || len(Pinned(w.view())) > 0 || w.volume("default").Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
			t.Errorf("filled %v: %v", w.filled, w.volume("default"))
		}
	})
}

func TestRestoreIsRecordedOnTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		time.Sleep(time.Hour)
		w.restoreCluster(false)
		if since := localvolume.KnownSince(stored.Get[corev1.Node](w.view(), "nodes", "", "old")); time.Since(since) > time.Minute {
			t.Errorf("the node's volumes are known since %v", since)
		}
	})
}

func TestARestoreWaitsForANodeThatHasNotRejoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.restoreCluster(false)
		w.silent = "old"
		w.run()
		var waited bool
		for e := range stored.List[corev1.Event](w.view(), "events", "default") {
			waited = true
			if e.Reason != "RestoreWaiting" || !strings.Contains(e.Message, "rejoin") || strings.Contains(e.Message, "\x1b") {
				t.Errorf("event %s: %q", e.Reason, e.Message)
			}
		}
		if !waited || !w.waits("default") {
			t.Errorf("reported: %t: %v", waited, w.volume("default"))
		}
	})
}

func TestOnlyANodeWithDataStartsWithoutTheBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, os.RemoveAll(w.from.Location))
		w.restoreCluster(false)
		for _, w.holder = range []string{"", "old"} {
			w.run()
			if w.waits("default") != (w.holder == "") || len(w.filled) > 0 {
				t.Errorf("with data on %q: filled %v: %v", w.holder, w.filled, w.volume("default"))
			}
		}
	})
}

func TestNamespaceIsRestoredIntoAnotherAndNothingIsOverwritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, saveOrigin(w.config.DataDir, w.from.Location, storage.S3Config{}))
		for into, want := range map[string]int{"default": 0, "copy": 1} {
			n := w.newNamespace(&volumev1.RestoreNamespaceRequest{Namespace: "default", TargetNamespace: into, KeepExisting: true})
			n.send = func(r *report) error {
				if r.GetState() == failed {
					t.Error(r)
				}
				return nil
			}
			must(t, n.extract(w.view(), "b", &backup.Summary{Server: "s"}))
			must(t, n.restore(w.ctx()))
			if len(n.requested) != want {
				t.Fatalf("into %s: requested %v", into, n.requested)
			}
		}
		w.provision("copy", "old", corev1.PersistentVolumeReclaimDelete)
		w.run()
		if len(w.filled) != 1 || w.waits("copy") || stored.Get[corev1.Service](w.view(), "services", "copy", "db") == nil {
			t.Errorf("filled %v: %v", w.filled, w.volume("copy"))
		}
	})
}

func TestAVolumeThatHasMovedSinceTheBackupKeepsItsData(t *testing.T) {
	for _, oldIsDeleted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.addNode("new")
			w.restoreCluster(false)
			if oldIsDeleted {
				_, err := w.objects.Transact(w.ctx(), w.remove(stored.NodeOf(w.view(), "old")), false)
				must(t, err)
			}
			w.holder, w.silent = "new", "new"
			w.run()
			if w.volume("default") == nil || !w.waits("default") || len(w.filled) > 0 {
				t.Fatalf("the restore did not wait for the other node: filled %v: %v", w.filled, w.volume("default"))
			}
			w.silent = ""
			w.run()
			pv, pod := w.volume("default"), stored.Get[corev1.Pod](w.view(), "pods", "default", "db")
			if volumebinding.LocalHost(pv) != "new" || w.waits("default") || len(w.filled) > 0 || pod.Spec.NodeName != "" || len(Pinned(w.view())) > 0 {
				t.Errorf("filled %v, pod on %q: %v", w.filled, pod.Spec.NodeName, pv)
			}
		})
	}
}

func TestEachRestoreSkipsTheTermsThatNodesMayHaveUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		used := int64(0)
		for range 2 { // The same backup, from before the volume got its standby.
			pv := &corev1.PersistentVolume{Annotations: map[string]string{localvolume.AnnotationStandby: "true"}}
			cancelPendingChanges(pv)
			term := localvolume.PlacementOf(pv).Term
			if term < used+1000 {
				t.Errorf("term %d follows %d", term, used)
			}
			used = term
			time.Sleep(time.Minute)
		}
	})
}

func TestRestoredObjectsReturnToTheirOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		service := stored.Get[corev1.Service](w.view(), "services", "default", "db")
		owner := metav1.NewControllerRef(service, corev1.SchemeGroupVersion.WithKind("Service"))
		secret := &corev1.Secret{Namespace: "default", Name: "password", OwnerReferences: []metav1.OwnerReference{*owner}, Data: map[string][]byte{"p": {1}}}
		_, err := w.objects.Create(objects.WithManager(w.ctx(), "operator"), objects.Target{Kind: w.target(secret).Kind, Namespace: "default"}, secret, false)
		must(t, err)
		w.create(&corev1.Secret{Namespace: "default", Name: "release", Type: "helm.sh/release.v1"})
		n := w.newNamespace(&volumev1.RestoreNamespaceRequest{Namespace: "default", TargetNamespace: "copy"})
		n.send = func(*report) error { return nil }
		err = n.extract(w.view(), "b", &backup.Summary{Server: "s"})
		must(t, errors.Join(err, n.restore(w.ctx())))

		got := stored.Get[corev1.Secret](w.view(), "secrets", "copy", "password")
		if ref := metav1.GetControllerOf(got); ref == nil || ref.UID != stored.Get[corev1.Service](w.view(), "services", "copy", "db").UID {
			t.Errorf("owners: %v", got.OwnerReferences)
		}
		if len(got.ManagedFields) != 1 || got.ManagedFields[0].Manager != "operator" {
			t.Errorf("field managers: %v", got.ManagedFields)
		}
		if stored.Get[corev1.Secret](w.view(), "secrets", "copy", "release") != nil {
			t.Error("the copy has the original's Helm release")
		}
		if !slices.Contains(w.audited, "create secrets/password") {
			t.Errorf("audited: %q", w.audited)
		}
	})
}
