package autobackup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// volumeWorld is a world with one node, whose volumes are directories.
type volumeWorld struct {
	*world

	disk   string
	broken map[string]error
	pinned map[string]bool
	groups []string
	// absent has the host paths that do not exist.
	absent []string
	// delay is how long a group takes.
	delay time.Duration
	// capturing lets one node at a time run backUp.
	capturing sync.Mutex
}

func inVolumeWorld(t *testing.T, level uint32, test func(t *testing.T, w *volumeWorld)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &volumeWorld{world: newWorld(t, level), disk: t.TempDir(), broken: map[string]error{}, pinned: map[string]bool{}}
		w.data = Volumes{
			Backup: w.backUp, ImagesDir: t.TempDir(), FetchImages: func(context.Context) error { return nil },
			Capture:  instant.Coordinator{Logger: slog.New(slog.DiscardHandler)}.Capture,
			Evaluate: w.evaluate,
			Pinned:   func(state.View) map[string]bool { return w.pinned },
		}
		w.addNode("n", nodefeatures.Declared()...)
		test(t, w)
	})
}

func (w *volumeWorld) backUp(ctx context.Context, _ *corev1.Node, volumes []remote.Volume, _ func(string, restic.Progress)) (results []remote.Result) {
	var group string
	time.Sleep(w.delay)
	for _, v := range volumes {
		r := remote.Result{Err: w.broken[v.Handle]}
		group += strings.TrimPrefix(v.Handle, "pvc-")
		if r.Err == nil {
			r.Snapshot, r.Total, r.Err = v.Repository.Backup(ctx, w.disk, restic.Snapshot{Parent: v.Snapshot})
		}
		results = append(results, r)
	}
	w.groups = append(w.groups, group)
	return results
}

func (w *volumeWorld) put(resource string, object interface {
	metav1.Object
	Marshal() ([]byte, error)
},
) {
	key := &storev1.Key{Resource: resource, Namespace: object.GetNamespace(), Name: object.GetName()}
	must(w.Apply(w.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{{Key: key, Action: storev1.Action_ACTION_PUT, Value: must(object.Marshal())}}}))
}

func (w *volumeWorld) addNode(name string, features ...string) {
	w.put("nodes", &corev1.Node{
		Name: name, Labels: map[string]string{corev1.LabelHostname: name},
		Status: corev1.NodeStatus{DeclaredFeatures: features, NodeInfo: corev1.NodeSystemInfo{KubeletVersion: "v1.37.0+muster"}},
	})
}

// addVolume creates the PVC shop/NAME, whose volume has the handle pvc-NAME.
func (w *volumeWorld) addVolume(name, node string, edits ...func(*corev1.PersistentVolume)) {
	claim := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: name}
	pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, node)
	pv.Name, pv.Spec.CSI.VolumeHandle, claim.Spec.VolumeName = "pvc-"+name, "pvc-"+name, "pvc-"+name
	for _, edit := range edits {
		edit(pv)
	}
	w.put("persistentvolumes", pv)
	w.put("persistentvolumeclaims", claim)
}

func (w *volumeWorld) deleteVolume(name string) {
	must(w.Apply(w.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{
		{Key: &storev1.Key{Resource: "persistentvolumes", Name: "pvc-" + name}, Action: storev1.Action_ACTION_DELETE},
		{Key: &storev1.Key{Resource: "persistentvolumeclaims", Namespace: "shop", Name: name}, Action: storev1.Action_ACTION_DELETE},
	}}))
}

func (w *volumeWorld) addPod(name string, claims ...string) {
	pod := &corev1.Pod{Namespace: "shop", Name: name}
	for _, claim := range claims {
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}})
	}
	w.put("pods", pod)
}

func (w *volumeWorld) path(name string) string {
	return filepath.Join(w.bucket.Dir, "volumes", "c1", name)
}

func (w *volumeWorld) snapshots(name string) []string {
	return held(w.path("pvc-" + name + "/snapshots"))
}

func (w *volumeWorld) record(name string) backup.Volume {
	return backup.Volumes(w.store.View(), "s1")["pvc-"+name]
}

func (w *volumeWorld) expect(s *Service, want string) {
	w.t.Helper()
	var got []string
	for _, v := range must(s.GetStatus(w.t.Context(), &backupv1.GetStatusRequest{Volumes: true})).GetVolumes() {
		got = append(got, v.GetClaim()+"="+strings.TrimPrefix(v.GetState().String(), "VOLUME_STATE_"))
		if (v.GetReason() == "") != (v.GetState() == backupv1.VolumeState_VOLUME_STATE_PROTECTED) {
			w.t.Errorf("wrong reason: %v", v)
		}
	}
	if strings.Join(got, " ") != want {
		w.t.Errorf("volumes are %v, want %s; destinations: %v", got, want, places(s))
	}
}

func TestVolumeCoverage(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"a", "b", "c", "d"} {
			w.addVolume(name, "n")
		}
		w.addVolume("f", "gone")
		w.addVolume("g", "n", func(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationBackup] = "false" })
		w.addVolume("h", "n", func(pv *corev1.PersistentVolume) { pv.Spec.CSI.Driver = "other" })
		w.addVolume("i", "n", func(pv *corev1.PersistentVolume) { localvolume.SetSource(pv, localvolume.Source{Backup: true}) })
		w.addVolume("j", "n", func(pv *corev1.PersistentVolume) { pv.Spec.CSI.VolumeHandle = "../x" })
		w.addPod("p", "a", "d", "g")
		w.addPod("q", "c", "d")
		must(0, os.MkdirAll(filepath.Join(w.data.ImagesDir, "manifests", "sha256", "x"), 0o700))
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=PROTECTED b=PROTECTED c=PROTECTED d=PROTECTED f=FAILED g=EXCLUDED h=UNPROTECTED i=PENDING j=UNPROTECTED")
		slices.Sort(w.groups)
		if fmt.Sprint(w.groups) != "[acd b]" {
			t.Errorf("the groups are %v", w.groups)
		}
		if p := places(s)[0]; !strings.Contains(p.GetProblem(), "shop/f: node gone does not exist") || p.GetFiles()[0].GetVolumes() != 4 {
			t.Errorf("the destination is %v", p)
		}
		if backup.Volumes(w.store.View(), "s1")[backup.RegistryHandle].Snapshot == "" {
			t.Error("the registry has no backup")
		}
	})
}

func TestVolumesNeedExplicitDestination(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		s, _ := w.start("s1", t.TempDir(), 0, false)
		w.now(s)
		w.expect(s, "a=UNPROTECTED")
		if p := places(s)[0]; len(p.GetFiles()) != 1 || p.GetProblem() != "" || len(w.groups) > 0 {
			t.Errorf("the destination is %v after backups of %v", p, w.groups)
		}
	})
}

func TestFailedGroupKeepsItsLastSnapshots(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"a", "b", "c"} {
			w.addVolume(name, "n")
		}
		w.addPod("p", "a", "b")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		a, b := w.record("a").Snapshot, w.record("b").Snapshot
		w.broken["pvc-b"] = errors.New("the pause was too long")
		for range 4 {
			w.now(s)
		}
		w.expect(s, "a=FAILED b=FAILED c=PROTECTED")
		described := s.describeVolumes(w.store.View(), volumesIn(w.store.View()))
		if !slices.Equal(described[0].GetFailedPlaces(), []string{places(s)[0].GetName()}) || len(described[2].GetFailedPlaces()) > 0 {
			t.Errorf("the volumes are %v, and the destination is %v", described, places(s))
		}
		if w.record("a").Snapshot != a || !slices.Contains(w.snapshots("a"), a) || !slices.Equal(w.snapshots("b"), []string{b}) {
			t.Errorf("the snapshots are %v and %v, want %s and %s", w.snapshots("a"), w.snapshots("b"), a, b)
		}
		if len(w.snapshots("c")) != 3 || len(places(s)[0].GetFiles()) != 3 {
			t.Errorf("c has the snapshots %v, and the destination is %v", w.snapshots("c"), places(s))
		}
		clear(w.broken)
		w.now(s)
		w.expect(s, "a=PROTECTED b=PROTECTED c=PROTECTED")
		if places(s)[0].GetProblem() != "" {
			t.Error(places(s))
		}
	})
}

func TestStalledDestinationEndsTheVolumes(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.broken["pvc-a"] = storage.ErrStalled
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=FAILED b=FAILED")
		if len(w.groups) != 1 || len(places(s)[0].GetFiles()) != 1 {
			t.Errorf("the destination is %v after backups of %v", places(s), w.groups)
		}
	})
}

func TestDeletedVolumeExpiresWithItsBackups(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"deleted", "pinned", "copied"} {
			w.addVolume(name, "n")
		}
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.pinned[w.record("pinned").Snapshot] = true
		kept := fmt.Sprintf("shop/copied pvc-copied %s\n", w.record("copied").Snapshot)
		must(0, os.WriteFile(w.path("keep.txt"), []byte(kept+"# end\n"), 0o600))
		for _, name := range []string{"deleted", "pinned", "copied"} {
			w.deleteVolume(name)
		}
		w.now(s)
		w.now(s)
		if len(w.snapshots("deleted")) != 1 {
			t.Fatal("the snapshot of a retained backup was pruned")
		}
		must(0, os.WriteFile(w.path("truncated.txt"), []byte(kept), 0o600))
		w.now(s)
		if len(w.snapshots("deleted")) != 1 || !strings.Contains(places(s)[0].GetProblem(), "truncated.txt is damaged") {
			t.Fatalf("pruning ignored a damaged inventory: %v", places(s))
		}
		must(0, os.Remove(w.path("truncated.txt")))
		w.now(s)
		if got := fmt.Sprint(held(w.path(""))); got != "[keep.txt pvc-copied pvc-copied.age pvc-pinned pvc-pinned.age]" {
			t.Errorf("the destination has %s: %v", got, places(s))
		}
	})
}

func TestRecoveryKeyOpensVolumes(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"live", "deleted", "damaged"} {
			w.addVolume(name, "n")
		}
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.deleteVolume("deleted")
		must(0, os.Truncate(w.path("pvc-damaged.age"), 10))
		key := must(s.GetKey(t.Context(), &backupv1.GetKeyRequest{Replace: true}))
		must(s.ConfirmKey(t.Context(), &backupv1.ConfirmKeyRequest{KeyId: key.GetKeyId()}))
		w.now(s)
		inventory := string(must(os.ReadFile(must(filepath.Glob(w.path("*.txt")))[0])))
		for _, name := range []string{"live", "deleted", "damaged"} {
			_, line, _ := strings.Cut(inventory, "shop/"+name+" ")
			fields := strings.Fields(line)
			password, _, err := backup.Decrypt(must(os.ReadFile(w.path(fields[0]+".age"))), []backup.Key{backup.Key(key.GetKeys()[0])})
			if err != nil {
				t.Fatal(name, err)
			}
			files := volumerepo.Backend(must(w.bucket.Tree()), "volumes/c1/"+fields[0])
			if err := must(restic.Open(t.Context(), files, strings.TrimSpace(string(password)))).Check(t.Context(), must(restic.ParseID(fields[1]))); err != nil {
				t.Error(name, err)
			}
		}
	})
}

func TestServersShareRepositoriesOnOneMount(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.mount = w.bucket.Dir
		s1, _ := w.start("s1", t.TempDir(), 0, false)
		s2, stop := w.start("s2", t.TempDir(), 0, false)
		w.now(s1)
		w.now(s2)
		stop()
		for range 4 {
			w.now(s1)
		}
		if got := w.snapshots("a"); len(got) != 3+2 {
			t.Errorf("%d snapshots remain, want 3 of s1 and 2 of s2: %v", len(got), places(s1))
		}
	})
}

func TestSlowVolumesDoNotDelayTheState(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		s, _ := w.start("s1", t.TempDir(), 20*time.Minute, true)
		w.now(s)
		w.delay = 30 * time.Minute
		w.now(s)
		expect := func(after time.Duration, want string) {
			t.Helper()
			w.pass(after)
			var got []string
			for _, f := range places(s)[0].GetFiles() {
				if f.GetVolumes() == 1 && f.GetTried() != nil {
					got = append(got, f.GetTaken().AsTime().Format("15:04"))
				}
			}
			if fmt.Sprint(got) != want || places(s)[0].GetProblem() != "" {
				t.Fatalf("the backups are %v, want %s: %v", got, want, places(s))
			}
		}
		expect(6*time.Minute, "[00:05 00:00]")
		expect(20*time.Minute, "[00:25 00:05 00:00]")
		expect(5*time.Minute, "[00:30 00:05 00:00]")
		if places(s)[0].GetRunning() != "" || len(w.snapshots("a")) != 2 {
			t.Errorf("the snapshots are %v: %v", w.snapshots("a"), places(s))
		}
	})
}

func TestUnusedVolumeDoesNotFailItsGroup(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n")
		w.addVolume("lost", "n", func(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationPath] = "/lost" })
		w.addPod("p", "a", "b")
		w.broken["pvc-b"], w.broken["pvc-lost"] = remote.ErrNoData, remote.ErrNoData
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=PROTECTED b=PENDING lost=FAILED")
		w.broken["pvc-a"] = remote.ErrNoData
		w.now(s)
		w.expect(s, "a=FAILED b=FAILED lost=FAILED")
	})
}

func TestEphemeralVolumesAreExcluded(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addVolume("a", "n")
		w.addVolume("b", "n", func(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationBackup] = "true" })
		w.addVolume("c", "n")
		owner := metav1.NewControllerRef(&corev1.Pod{}, corev1.SchemeGroupVersion.WithKind("Pod"))
		for claim, volume := range map[string]string{"a": "pvc-a", "b": "pvc-b", "impostor": "pvc-c"} {
			w.put("persistentvolumeclaims", &corev1.PersistentVolumeClaim{
				Namespace: "shop", Name: claim, OwnerReferences: []metav1.OwnerReference{*owner},
				Spec: corev1.PersistentVolumeClaimSpec{VolumeName: volume},
			})
		}
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=EXCLUDED b=PROTECTED c=PROTECTED")
	})
}
