package plan_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

func TestUndoTakesDataFromTheTrash(t *testing.T) {
	claim := func(name string) *plan.Object {
		return object("PersistentVolumeClaim/"+name, "spec: {volumeName: pv-"+name+"}")
	}
	r := plan.Request{FromTrash: func(c *corev1.PersistentVolumeClaim, was types.UID) (*corev1.PersistentVolume, string, error) {
		if was != "d-db-0" {
			return nil, "it was evicted", nil
		}
		return &corev1.PersistentVolume{Name: c.Spec.VolumeName}, "", nil
	}}
	restored := []string{"create namespace/shop", "create persistentvolume/pv-d-db-0", "create persistentvolumeclaim/d-db-0"}
	const note = "note persistentvolumeclaim/d-db-0: It gets its data from the trash."
	check(t, world{history: deletedNamespace(claim("d-db-0"), database(1, ""))}.describe(t, r), append(restored, "create statefulset/db", note)...)
	check(t, world{history: deletedNamespace(claim("d-db-0"), claim("d-db-1"), database(2, ""))}.describe(t, r),
		append(restored, "create statefulset/db replicas: 2 → 0", note,
			"note persistentvolumeclaim/d-db-1: Not restored, because it was evicted.…", "note statefulset/db: Restored with 0…")...)
}

func TestUndoExplainsTheTrashIfNamesAreInUseAgain(t *testing.T) {
	r := plan.Request{FromTrash: func(*corev1.PersistentVolumeClaim, types.UID) (*corev1.PersistentVolume, string, error) {
		return &corev1.PersistentVolume{Name: "old"}, "its namespace is new", nil
	}}
	history := deletedNamespace(object("PersistentVolumeClaim/data", "spec: {volumeName: old}"))
	for want, live := range map[string]objects{
		"its namespace is new":    nil,
		"muster restore pvc/data": {object("PersistentVolumeClaim/data", "spec: {volumeName: new}")},
	} {
		if got := fmt.Sprint(world{history: history, live: live}.describe(t, r)); !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
}
