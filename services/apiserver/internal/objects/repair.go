package objects

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/managedfields"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Kubernetes repairs these mistakes in the metadata of every write, and returns these warnings.
const (
	duplicateOwners = ".metadata.ownerReferences contains duplicate entries%s; API server dedups owner references in 1.20+, " +
		"and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: %s"
	afterAdmission       = " after mutating admission happens"
	invalidManagedFields = ".metadata.managedFields was in an invalid state after admission; " +
		"this could be caused by an outdated mutating admission controller; please fix your requests: %v"
)

// dropDuplicateOwners keeps the first of several equal owner references. when is a part of the warning.
func dropDuplicateOwners(ctx context.Context, obj registry.Object, when string) {
	owners := obj.GetOwnerReferences()
	if len(owners) < 2 {
		return
	}
	var kept []metav1.OwnerReference
	var dropped []string
	seen := map[string]bool{}
	for _, owner := range owners {
		key := owner.String()
		if seen[key] {
			dropped = append(dropped, string(owner.UID))
			continue
		}
		seen[key] = true
		kept = append(kept, owner)
	}
	if len(dropped) > 0 {
		obj.SetOwnerReferences(kept)
		warner(ctx)(fmt.Sprintf(duplicateOwners, when, strings.Join(dropped, ", ")))
	}
}

// repairManagedFields restores the earlier managed fields if a hook has made them invalid.
func repairManagedFields(ctx context.Context, obj registry.Object, fields []metav1.ManagedFieldsEntry) {
	if err := managedfields.ValidateManagedFields(obj.GetManagedFields()); err != nil {
		obj.SetManagedFields(fields)
		warner(ctx)(fmt.Sprintf(invalidManagedFields, err))
	}
}
