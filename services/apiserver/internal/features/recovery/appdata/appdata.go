// Package appdata decides which PVCs belong to an application.
//
// Editors of a namespace control all of its inputs, so a result never replaces the authorization of each PVC.
package appdata

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const claimKind = "PersistentVolumeClaim"

// Claims returns the PVCs of an application, ordered by namespace and name: those that it has deployed, those that its
// workloads mount, and those from its StatefulSets' templates. They need not be bound, and several applications may
// share one. Manifests can have PVCs outside the application's namespace.
func Claims(view state.View, id application.ID) (claims []*corev1.PersistentVolumeClaim) {
	record := recordOf(view, id)
	for _, namespace := range namespacesOf(id, record) {
		users := slices.DeleteFunc(usersIn(view, namespace), func(w Workload) bool { return w.id != id })
		for claim := range stored.List[corev1.PersistentVolumeClaim](view, "persistentvolumeclaims", namespace) {
			owner, isDeployed := application.IDOf(claim)
			isOwn := isDeployed && owner == id
			isListed := !isDeployed && namespace == id.Namespace && lists(record, claim)
			isUsed := slices.ContainsFunc(users, func(w Workload) bool { return w.Uses(claim.Name) })
			if isOwn || isListed || isUsed {
				claims = append(claims, claim)
			}
		}
	}
	return claims
}

// Writable is Claims without the PVCs that the application's workloads mount only for reading.
func Writable(view state.View, id application.ID) []*corev1.PersistentVolumeClaim {
	writes := map[types.NamespacedName]bool{}
	for _, namespace := range namespacesOf(id, recordOf(view, id)) {
		for _, u := range usersIn(view, namespace) {
			for _, l := range u.locations {
				if key := (types.NamespacedName{Namespace: namespace, Name: l.Name}); u.id == id && l.Kind == poddata.Claim {
					writes[key] = writes[key] || l.Writable
				}
			}
		}
	}
	return slices.DeleteFunc(Claims(view, id), func(claim *corev1.PersistentVolumeClaim) bool {
		isWritten, isMounted := writes[types.NamespacedName{Namespace: claim.Namespace, Name: claim.Name}]
		return isMounted && !isWritten
	})
}

// Of returns the application of a PVC, or false. For a shared PVC, it prefers the application that has deployed the PVC.
func Of(view state.View, claim *corev1.PersistentVolumeClaim) (application.ID, bool) {
	if id, isDeployed := application.IDOf(claim); isDeployed {
		return id, true
	}
	for _, u := range usersIn(view, claim.Namespace) {
		if u.Uses(claim.Name) {
			return u.id, true
		}
	}
	for e := range view.List("configmaps", claim.Namespace) {
		id, isRecord := application.IDOfRecord(claim.Namespace, e.Key.Name)
		if isRecord && lists(recordOf(view, id), claim) {
			return id, true
		}
	}
	return application.ID{}, false
}

// recordOf returns an empty record if the application's record is missing or damaged.
func recordOf(view state.View, id application.ID) application.Record {
	configMap := stored.Get[corev1.ConfigMap](view, "configmaps", id.Namespace, id.RecordName())
	if configMap == nil {
		return application.Record{}
	}
	record, _ := application.Of(configMap)
	return record
}

func namespacesOf(id application.ID, record application.Record) []string {
	namespaces := []string{id.Namespace}
	for _, o := range record.Objects {
		if o.Namespace != "" {
			namespaces = append(namespaces, o.Namespace)
		}
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

func lists(record application.Record, claim *corev1.PersistentVolumeClaim) bool {
	return slices.Contains(record.Objects, application.Object{Kind: claimKind, Namespace: claim.Namespace, Name: claim.Name})
}
