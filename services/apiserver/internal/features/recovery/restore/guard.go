package restore

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/instant"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Guard is the admission.Hook that protects pending restores from clients. It must be the last hook, so that no webhook
// undoes its changes.
type Guard struct{}

// Defined reports whether a restore is pending.
func (Guard) Defined(view admission.View) bool { return view.Mark(table) != state.Mark{} }

// Admit keeps the annotations that make pods wait.
func (Guard) Admit(_ context.Context, a *admission.Request) error {
	switch obj := a.Object.(type) {
	case *corev1.PersistentVolumeClaim:
		if a.Operation == admission.Create {
			admitSuccessor(a, obj)
		} else if old, ok := a.Old.(*corev1.PersistentVolumeClaim); ok {
			return admitClaim(a, obj, old)
		}
	case *corev1.PersistentVolume:
		admitVolume(a, obj)
	}
	return nil
}

// Check warns a client that deletes a PVC before its data has arrived.
func (Guard) Check(_ context.Context, a *admission.Request) error {
	claim, ok := a.Old.(*corev1.PersistentVolumeClaim)
	if !ok || a.Operation != admission.Delete {
		return nil
	}
	if r, ok := pendingRequest(a.View, string(claim.UID)); ok && r.hasBackup() {
		a.Warn(fmt.Sprintf("%s has not received its data from the backup of %s: deleting the PVC cancels the restore",
			r.title(), instant.Format(r.Data.Taken.UTC())))
	}
	return nil
}

// pendingRequest returns a request without its password. The change fails if the request ends concurrently.
func pendingRequest(view admission.View, id string) (r request, ok bool) {
	found, ok := view.Get(table, "", id)
	if !ok {
		return r, false
	}
	err := json.Unmarshal(found.Value, &r)
	return r, err == nil
}

func admitClaim(a *admission.Request, claim, old *corev1.PersistentVolumeClaim) error {
	if !volumebinding.Restores(old) {
		return nil
	}
	r, ok := pendingRequest(a.View, string(old.UID))
	if !ok {
		r, ok = inheritedRequest(a.View, a.Namespace, old.Name)
	}
	if !ok {
		return nil
	}
	name := claim.Spec.VolumeName
	binds := name != "" && old.Spec.VolumeName == ""
	if binds && !volumebinding.CanBind(old, name) {
		return a.Forbidden(fmt.Errorf("the PVC waits for its data from the backup of %s, so it cannot be bound to PersistentVolume %s: "+
			"to cancel the restore, delete the PVC", instant.Format(r.Data.Taken.UTC()), name))
	}
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, localvolume.AnnotationRestore, old.Annotations[localvolume.AnnotationRestore])
	return nil
}

// admitVolume makes a new volume wait, and keeps an existing volume waiting.
func admitVolume(a *admission.Request, pv *corev1.PersistentVolume) {
	ids := []string{string(volumebinding.ProvisionedFor(pv.Name))}
	old, _ := a.Old.(*corev1.PersistentVolume)
	if old != nil {
		if source, _ := localvolume.SourceOf(old); !source.Backup {
			return
		}
		ids = append(ids, string(old.UID))
		if old.Spec.ClaimRef != nil {
			ids = append(ids, string(old.Spec.ClaimRef.UID))
		}
	}
	for _, id := range ids {
		_, pending := pendingRequest(a.View, id)
		if !pending || volumebinding.LocalHost(pv) == "" {
			continue
		}
		localvolume.SetSource(pv, localvolume.Source{Backup: true})
		if old != nil && old.Annotations[localvolume.AnnotationPath] != "" && pv.Annotations[localvolume.AnnotationPath] == "" {
			// Without its path, a missing directory would be created empty.
			pv.Annotations[localvolume.AnnotationPath] = old.Annotations[localvolume.AnnotationPath]
		}
		return
	}
}

// admitSuccessor lets a PVC continue the restore of the PVC that a client has just deleted, as `kubectl replace --force`
// does. A PVC from a controller does not, so that deleting a StatefulSet's PVC cancels its restore.
func admitSuccessor(a *admission.Request, claim *corev1.PersistentVolumeClaim) {
	if role := a.User.Role(); role == accessv1.Role_ROLE_CONTROLLER_MANAGER || role == accessv1.Role_ROLE_SERVER {
		return
	}
	_, exists := a.View.Peek(claims, a.Namespace, claim.Name)
	if exists || !getsEmptyVolume(a.View, claim) {
		return
	}
	if r, ok := inheritedRequest(a.View, a.Namespace, claim.Name); ok {
		metav1.SetMetaDataAnnotation(&claim.ObjectMeta, localvolume.AnnotationRestore, r.Data.Snapshot)
		a.Warn(fmt.Sprintf("the new PVC continues the restore from the backup of %s; for an empty volume, delete the PVC and wait %v",
			instant.Format(r.Data.Taken.UTC()), 2*recreateWithin))
	}
}

// inheritedRequest returns the request of a deleted PVC that is about to pass on to the PVC with the same name.
func inheritedRequest(view admission.View, namespace, name string) (request, bool) {
	instance, _ := view.Peek("namespaces", "", namespace)
	for found := range view.List(table, "") {
		var r request
		if !bytes.Contains(found.Value, []byte(name)) || json.Unmarshal(found.Value, &r) != nil {
			continue
		}
		if r.Claim.Namespace == namespace && r.Claim.Name == name && r.passesOn(found.Entry, instance.Entry) {
			view.Depend(found)
			return r, true
		}
	}
	return request{}, false
}

// getsEmptyVolume reports whether a new PVC requests a local volume, and names no data for it.
func getsEmptyVolume(view admission.View, claim *corev1.PersistentVolumeClaim) bool {
	spec := claim.Spec
	namesData := spec.VolumeName != "" || spec.DataSource != nil || spec.DataSourceRef != nil
	if namesData || volumebinding.Restores(claim) {
		return false
	}
	var class storagev1.StorageClass
	found, ok := view.Peek("storageclasses.storage.k8s.io", "", volumebinding.ClaimClass(claim))
	if !ok || class.Unmarshal(found.Value) != nil {
		return false
	}
	return class.Provisioner == volumebinding.LocalProvisioner
}
