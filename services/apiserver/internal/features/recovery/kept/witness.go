package kept

import (
	"bytes"
	"iter"
	"maps"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/store/transaction"
)

const (
	claims = "persistentvolumeclaims"

	// maxClaims limits the PVCs that one deletion reads.
	maxClaims = 500
	// maxTransactionBytes limits the values that one transaction keeps, so that they do not make it too large to store.
	maxTransactionBytes = 3 << 20
)

// Witness implements objects.Witness. It writes the records in the transactions of the deletions.
type Witness struct{}

// Marked implements objects.Witness.
func (Witness) Marked(d *transaction.Draft, obj registry.Object, now time.Time) {
	noteClaims(d, obj, now)
}

// Removed implements objects.Witness.
func (Witness) Removed(d *transaction.Draft, was *state.Entry, obj registry.Object, now time.Time) {
	secret, isSecret := obj.(*corev1.Secret)
	if !isSecret {
		noteClaims(d, obj, now)
		return
	}
	// A token belongs to one instance of its ServiceAccount.
	if secret.Type != corev1.SecretTypeServiceAccountToken && hasData(d.View, secret.Namespace) {
		r := record{kind: deleted, name: secret.Name, uid: secret.UID, number: was.ModRevision, time: now}
		add(d, r.key(secret.Namespace), was.Value(), now.Add(window))
	}
}

// Reverted implements objects.Witness.
func (Witness) Reverted(d *transaction.Draft, was *state.Entry, obj registry.Object, now time.Time) {
	secret, isSecret := obj.(*corev1.Secret)
	if !isSecret {
		return
	}
	value := was.Value()
	var old corev1.Secret
	if old.Unmarshal(value) == nil && !maps.EqualFunc(old.Data, secret.Data, bytes.Equal) {
		r := record{kind: replaced, name: secret.Name, uid: secret.UID, number: was.ModRevision, time: now}
		add(d, r.key(secret.Namespace), value, now.Add(localvolume.DefaultTrashDays*day))
	}
}

// noteClaims records the local PVCs that a deleted object is or uses.
func noteClaims(d *transaction.Draft, obj registry.Object, now time.Time) {
	for _, pvc := range claimsOf(d.View, obj) {
		if days := trashDays(d.View, pvc); days > 0 {
			r := record{kind: claim, name: pvc.Name, uid: pvc.UID, number: uint64(days), time: now}
			add(d, r.key(pvc.Namespace), nil, now.Add(window))
		}
	}
}

func add(d *transaction.Draft, key state.Key, value []byte, expires time.Time) {
	if _, exists := d.View.Get(key); exists || d.Changes(key) {
		return
	}
	size := len(value)
	for _, op := range d.Operations() {
		if op.GetKey().GetResource() == table {
			size += len(op.GetValue())
		}
	}
	if size <= maxTransactionBytes {
		// Only a key that the draft already changes is an error.
		_, _ = d.Create(key, &storev1.Operation{Action: storev1.Action_ACTION_PUT, Value: value, ExpiresUnix: expires.Unix()})
	}
}

// hasData reports whether a namespace has a local volume, or a record of a deleted PVC.
func hasData(view state.View, namespace string) bool {
	for range records(view, namespace, string(claim)) {
		return true
	}
	for pvc := range claimsNamed(view, namespace, "") {
		if trashDays(view, pvc) > 0 {
			return true
		}
	}
	return false
}

// trashDays returns the retention of a PVC's data, or 0 unless the PVC has a local volume that outlives its pod.
func trashDays(view state.View, pvc *corev1.PersistentVolumeClaim) int {
	if owner := metav1.GetControllerOfNoCopy(pvc); owner != nil && owner.Kind == "Pod" && strings.HasPrefix(pvc.Name, owner.Name+"-") {
		return 0
	}
	pv := stored.BoundVolume(view, pvc)
	if pv == nil || volumebinding.LocalHost(pv) == "" {
		return 0
	}
	return localvolume.TrashDays(pv.Annotations, localvolume.DefaultTrashDays)
}

// claimsOf returns a PVC itself, or the PVCs that a workload uses.
func claimsOf(view state.View, obj registry.Object) (found []*corev1.PersistentVolumeClaim) {
	switch obj := obj.(type) {
	case *corev1.PersistentVolumeClaim:
		return append(found, obj)
	case *appsv1.StatefulSet:
		for _, template := range obj.Spec.VolumeClaimTemplates {
			for pvc := range claimsNamed(view, obj.Namespace, template.Name+"-"+obj.Name+"-") {
				if len(found) == maxClaims {
					return found
				}
				found = append(found, pvc)
			}
		}
	}
	for _, volume := range volumesOf(obj) {
		if source := volume.PersistentVolumeClaim; source != nil && len(found) < maxClaims {
			if pvc := stored.Get[corev1.PersistentVolumeClaim](view, claims, obj.GetNamespace(), source.ClaimName); pvc != nil {
				found = append(found, pvc)
			}
		}
	}
	return found
}

// volumesOf returns the volumes of a workload. Controllers delete their pods, Jobs and ReplicaSets as a routine, so those have none.
func volumesOf(obj registry.Object) []corev1.Volume {
	switch obj := obj.(type) {
	case *appsv1.Deployment:
		return obj.Spec.Template.Spec.Volumes
	case *appsv1.StatefulSet:
		return obj.Spec.Template.Spec.Volumes
	case *appsv1.DaemonSet:
		return obj.Spec.Template.Spec.Volumes
	case *batchv1.CronJob:
		return obj.Spec.JobTemplate.Spec.Template.Spec.Volumes
	}
	if metav1.GetControllerOfNoCopy(obj) != nil {
		return nil
	}
	switch obj := obj.(type) {
	case *corev1.Pod:
		return obj.Spec.Volumes
	case *batchv1.Job:
		return obj.Spec.Template.Spec.Volumes
	case *appsv1.ReplicaSet:
		return obj.Spec.Template.Spec.Volumes
	}
	return nil
}

// claimsNamed yields the first PVCs whose names have a prefix.
func claimsNamed(view state.View, namespace, prefix string) iter.Seq[*corev1.PersistentVolumeClaim] {
	return func(yield func(*corev1.PersistentVolumeClaim) bool) {
		read := 0
		for e := range view.ListAfter(claims, namespace, state.Key{Resource: claims, Namespace: namespace, Name: prefix}) {
			read++
			if read > maxClaims || !strings.HasPrefix(e.Key.Name, prefix) {
				return
			}
			pvc := &corev1.PersistentVolumeClaim{}
			if pvc.Unmarshal(e.Value()) == nil && !yield(pvc) {
				return
			}
		}
	}
}
