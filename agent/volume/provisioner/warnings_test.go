package provisioner_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

func (r *rig) warnings(reason string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.events), func(e string) bool { return !strings.HasPrefix(e, reason+":") })
}

func sized(pv *corev1.PersistentVolume, bytes int64) *corev1.PersistentVolume {
	pv = pv.DeepCopy()
	pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(bytes, resource.BinarySI)}
	return pv
}

func TestCapacityExcludesTheEvictionReserve(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.hear()
		report, err := sdk.Get[*storagev1.CSIStorageCapacity](r.Context(), r.client, metav1.NamespaceSystem, volumebinding.CapacityName("n1"))
		if err != nil || report.Capacity.Value() != usable {
			r.Errorf("the node reports %+v, %v; want %d bytes", report, err, usable)
		}
	})
}

func TestAnUnusableDiskHasNoCapacity(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.hear()
		if err := errors.Join(os.RemoveAll(r.local.Dir), os.WriteFile(r.local.Dir, nil, 0o600)); err != nil {
			r.Fatal(err)
		}
		r.hear()
		report, err := sdk.Get[*storagev1.CSIStorageCapacity](r.Context(), r.client, metav1.NamespaceSystem, volumebinding.CapacityName("n1"))
		if err != nil || !report.Capacity.IsZero() {
			r.Errorf("the node reports %+v, %v", report, err)
		}
	})
}

func TestOvercommitIsReported(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := sized(r.make("a", "a", corev1.PersistentVolumeReclaimDelete), usable*2/3)
		r.hear(a)
		if len(r.warnings("VolumesOvercommitted")) != 0 {
			r.Errorf("a volume that fits causes %q", r.events)
		}
		b := sized(r.make("b", "b", corev1.PersistentVolumeReclaimDelete), usable*2/3)
		r.hear(a, b)
		if len(r.warnings("VolumesOvercommitted")) != 1 {
			r.Errorf("two volumes that do not fit cause %q", r.events)
		}
	})
}

func TestOrphanedDataIsReportedAndKept(t *testing.T) {
	inBubble(t, func(r *rig) {
		known := r.make("known", "known", corev1.PersistentVolumeReclaimDelete)
		if err := errors.Join(os.MkdirAll(r.local.Path("newer"), 0o755), os.WriteFile(r.local.Path("newer/file"), nil, 0o600)); err != nil {
			r.Fatal(err)
		}
		r.hear(sized(known, 1))
		warnings := r.warnings("OrphanedVolumes")
		if len(warnings) == 0 || !strings.HasSuffix(warnings[len(warnings)-1], "them: newer") || !r.hasData("newer") {
			r.Errorf("warnings %q, data kept: %t", warnings, r.hasData("newer"))
		}
	})
}

func TestDataOfAFormerPrimaryIsNoOrphan(t *testing.T) {
	for former, orphaned := range map[string]bool{"n1": false, "n2": true} {
		inBubble(t, func(r *rig) {
			synctest.Wait()
			pv := r.make("moved", "moved", corev1.PersistentVolumeReclaimDelete)
			localvolume.SetPlacement(pv, localvolume.Placement{Epoch: 1, Former: []localvolume.Former{{Node: former}}})
			if _, err := sdk.Update(r.Context(), r.client, pv); err != nil {
				r.Fatal(err)
			}
			r.hear(sized(r.make("known", "known", corev1.PersistentVolumeReclaimDelete), 1))
			if warnings := r.warnings("OrphanedVolumes"); len(warnings) > 0 != orphaned {
				r.Errorf("former primary %s: warnings %q", former, warnings)
			}
		})
	}
}

func TestNoOrphanIsCutFromTheWarnings(t *testing.T) {
	inBubble(t, func(r *rig) {
		var handles []string
		for _, letter := range "abcdefgh" {
			handle := strings.Repeat(string(letter), 200)
			if err := errors.Join(os.MkdirAll(r.local.Path(handle), 0o755), os.WriteFile(r.local.Path(handle+"/file"), nil, 0o600)); err != nil {
				r.Fatal(err)
			}
			handles = append(handles, handle)
		}
		r.hear(sized(r.make("known", "known", corev1.PersistentVolumeReclaimDelete), 1))
		var recorded string
		for _, message := range r.warnings("OrphanedVolumes") {
			recorded += message[:min(len(message), 1024)]
		}
		for _, handle := range handles {
			if !strings.Contains(recorded, handle) {
				r.Errorf("volume %.1s… is not reported", handle)
			}
		}
	})
}
