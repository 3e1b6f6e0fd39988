package storage

import (
	"slices"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// protect gives a new object the finalizer that keeps it while it is in use, as Kubernetes'
// plugin StorageObjectInUseProtection does.
func protect(o registry.Options, obj registry.Object, finalizer string) {
	if list := obj.GetFinalizers(); !o.NoStorageProtection && !slices.Contains(list, finalizer) {
		obj.SetFinalizers(append(list, finalizer))
	}
}

// protection returns the finalizer as one that mutating webhooks see. protect restores it if they remove it.
func protection(o registry.Options, finalizer string) []string {
	if o.NoStorageProtection {
		return nil
	}
	return []string{finalizer}
}
