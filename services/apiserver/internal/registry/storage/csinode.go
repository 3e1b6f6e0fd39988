package storage

import (
	"fmt"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

const (
	maxDriverNameLength = 63
	maxNodeIDLength     = 256
)

// CSINode defines the CSINode kind.
func CSINode() *registry.Kind {
	return registry.Define(storagev1.SchemeGroupVersion, &storagev1.CSINodeList{}, registry.Definition[*storagev1.CSINode]{
		NeedsController:        true,
		RequireResourceVersion: true,

		Validate:       validateCSINode,
		ValidateUpdate: validateCSINodeUpdate,

		Columns: []registry.Column{
			registry.ColumnOf("Drivers", "integer", "Drivers indicates the number of CSI drivers registered on the node", func(obj *storagev1.CSINode) any {
				return int64(len(obj.Spec.Drivers))
			}),
			registry.Age(),
		},
	})
}

func validateCSINode(obj *storagev1.CSINode) field.ErrorList {
	var errs field.ErrorList
	names := map[string]bool{}
	for i := range obj.Spec.Drivers {
		errs = append(errs, validateNodeDriver(&obj.Spec.Drivers[i], names, field.NewPath("spec", "drivers").Index(i))...)
	}
	if len(obj.Status.StorageHealth) > 0 {
		errs = append(errs, field.Forbidden(field.NewPath("status", "storageHealth"), supportedfields.NotSupported))
	}
	return errs
}

func validateNodeDriver(d *storagev1.CSINodeDriver, names map[string]bool, path *field.Path) field.ErrorList {
	errs := validateDriverName(d.Name, path.Child("name"))
	switch {
	case d.NodeID == "":
		errs = append(errs, field.Required(path.Child("nodeID"), ""))
	case len(d.NodeID) > maxNodeIDLength:
		errs = append(errs, field.Invalid(path.Child("nodeID"), d.NodeID, fmt.Sprintf("must be %d characters or less", maxNodeIDLength)))
	}
	if d.Allocatable != nil {
		errs = append(errs, validators.NonNegative(path.Child("allocatable", "count"), d.Allocatable.Count)...)
	}
	if names[d.Name] {
		errs = append(errs, field.Duplicate(path.Child("name"), d.Name))
	}
	names[d.Name] = true
	keys := map[string]bool{}
	for _, key := range d.TopologyKeys {
		if key == "" {
			errs = append(errs, field.Required(path, ""))
		}
		if keys[key] {
			errs = append(errs, field.Duplicate(path, key))
		}
		keys[key] = true
		errs = append(errs, validators.Invalid(path, key, content.IsLabelKey(key))...)
	}
	return errs
}

// validateDriverName checks the name of a CSI driver where it is referred to.
func validateDriverName(name string, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if name == "" {
		errs = append(errs, field.Required(path, ""))
	}
	if len(name) > maxDriverNameLength {
		errs = append(errs, field.TooLong(path, "" /* unused */, maxDriverNameLength))
	}
	return append(errs, validators.Invalid(path, name, validation.IsDNS1123Subdomain(strings.ToLower(name)))...)
}

// validateCSINodeUpdate lets only the allocatable count of a registered driver change.
func validateCSINodeUpdate(obj, old *storagev1.CSINode) field.ErrorList {
	var errs field.ErrorList
	registered := map[string]storagev1.CSINodeDriver{}
	for _, before := range old.Spec.Drivers {
		registered[before.Name] = before
	}
	for _, now := range obj.Spec.Drivers {
		if before, ok := registered[now.Name]; ok {
			before.Allocatable, now.Allocatable = nil, nil
			errs = append(errs, apivalidation.ValidateImmutableField(now, before, field.NewPath("spec", "drivers"))...)
		}
	}
	return errs
}
