package customresource

import (
	"fmt"
	"slices"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// Kinds returns the kinds that a CRD defines: first the storage version, even if it is not served, then the
// other served versions. converter is used if the CRD has a conversion webhook. Kinds normalizes the schemas of def, and
// keeps none of them.
func Kinds(def *apiextensionsv1.CustomResourceDefinition, converter Converter) ([]*registry.Kind, error) {
	at := slices.IndexFunc(def.Spec.Versions, func(v apiextensionsv1.CustomResourceDefinitionVersion) bool { return v.Storage })
	if at < 0 {
		return nil, nil // Validation rejects such a CRD.
	}
	webhook := usesWebhook(def)
	converts := webhook || schemasDiffer(def)
	stored, err := kind(def, &def.Spec.Versions[at], nil)
	if err != nil {
		return nil, err
	}
	stored.Unserved = !def.Spec.Versions[at].Served
	out, all, as := []*registry.Kind{stored}, []*registry.Kind{stored}, stored
	if converts {
		as = nil
	}
	for i := range def.Spec.Versions {
		if i == at {
			continue
		}
		k, err := kind(def, &def.Spec.Versions[i], as)
		if err != nil {
			return nil, err
		}
		all = append(all, k)
		if def.Spec.Versions[i].Served {
			out = append(out, k)
		}
	}
	switch {
	case webhook:
		setConversion(all, stored, converter(withoutSchemas(def)), false)
	case as == nil:
		setConversion(all, stored, rename, true)
	}
	for _, k := range all {
		k.Versions = all
		if k.Stored != nil {
			k.Stored.Kind.Versions = all
		}
	}
	return out, nil
}

// Decoder returns a function that decodes a stored CRD and returns its kinds.
func Decoder(converter Converter) func(definition []byte) ([]*registry.Kind, error) {
	return func(definition []byte) ([]*registry.Kind, error) {
		def := &apiextensionsv1.CustomResourceDefinition{}
		if err := def.Unmarshal(definition); err != nil {
			return nil, fmt.Errorf("decode CRD: %w", err)
		}
		return Kinds(def, converter)
	}
}

func kind(def *apiextensionsv1.CustomResourceDefinition, defined *apiextensionsv1.CustomResourceDefinitionVersion, stored *registry.Kind) (*registry.Kind, error) {
	v, err := newVersion(def, defined)
	if err != nil {
		return nil, err
	}
	n := def.Spec.Names
	k := &registry.Kind{
		GVK: v.gvk, Resource: n.Plural, Singular: n.Singular, ShortNames: n.ShortNames, Categories: n.Categories, ListKind: n.ListKind,
		Namespaced: def.Spec.Scope == apiextensionsv1.NamespaceScoped, Verbs: registry.AllVerbs,
		Type: sdk.CustomType(v.gvk),
		New:  v.newObject, DefinedBy: def.Name, DefinitionID: fmt.Sprintf("%s/%d", def.UID, def.Generation),
		DefaultPropagation: metav1.DeletePropagationBackground, RequireResourceVersion: true,
	}
	if defined.Deprecated {
		k.Deprecated = ptr.Deref(defined.DeprecationWarning, v.gvk.GroupVersion().String()+" "+v.gvk.Kind+" is deprecated")
	}
	if def.DeletionTimestamp != nil {
		k.Verbs = slices.DeleteFunc(slices.Clone(k.Verbs), func(verb string) bool { return verb == "create" })
	}
	if k.Columns, err = columns(defined.AdditionalPrinterColumns); err != nil {
		return nil, err
	}
	if k.Fields, err = selectable(defined.SelectableFields); err != nil {
		return nil, err
	}
	if v.status {
		k.ResetFields = []string{"status"}
		k.Subresources = append(k.Subresources, registry.Subresource{
			Name: "status", GVK: v.gvk, Verbs: []string{"get", "patch", "update"}, ResetFields: resetByStatus(defined.Schema),
		})
	}
	if v.scale != nil {
		k.Subresources = append(k.Subresources, scaleSubresource(v.scale))
	}
	k.Schema = v.openAPISchema
	k.Default = func(obj registry.Object) { v.applyDefaults(obj.(*Object).Fields) }
	if stored == nil {
		k.AppendJSON = appendJSON
		v.setStrategy(k)
		return k, nil
	}
	// An object written in this version is validated by this version's schema, and stored in the storage
	// version.
	as := *stored
	as.Subresources = slices.Clone(k.Subresources)
	for i := range as.Subresources {
		if as.Subresources[i].GVK == k.GVK {
			as.Subresources[i].GVK = as.GVK
		}
	}
	v.setStrategy(&as)
	target := stored.New().(*Object).version
	k.Stored = &registry.Version{Kind: &as, To: target.as, From: v.as}
	return k, nil
}

// setStrategy makes k prepare and validate objects by this version's schema.
func (v *version) setStrategy(k *registry.Kind) {
	k.PrepareCreate = func(obj registry.Object, _ time.Time) { v.prepareCreate(obj, k.StoredAs() == nil) }
	k.PrepareUpdate, k.PrepareStatusUpdate = v.prepareUpdate, prepareStatusUpdate
	k.ValidateCreate = func(obj registry.Object) field.ErrorList { return v.validate(v.inVersion(obj), nil) }
	k.ValidateUpdate = func(obj, old registry.Object) field.ErrorList { return v.validate(v.inVersion(obj), v.inVersion(old)) }
	k.ValidateStatusUpdate = func(obj, old registry.Object) field.ErrorList {
		return v.validateStatus(v.inVersion(obj), v.inVersion(old))
	}
}

// inVersion returns the object in this version, converting it if necessary.
func (v *version) inVersion(obj registry.Object) registry.Object {
	if obj.(*Object).version == v {
		return obj
	}
	return v.as(obj)
}

// as copies an object into this version. Without a conversion webhook, versions differ only in name.
func (v *version) as(obj registry.Object) registry.Object {
	out := obj.DeepCopyObject().(*Object)
	out.version = v
	out.APIVersion, out.Kind = v.gvk.ToAPIVersionAndKind()
	v.pruneAndDefault(out.Fields)
	return out
}

// prepareCreate drops the status, which only the subresource may write. A default status comes from the
// storage version, so an object that is converted gets it there.
func (v *version) prepareCreate(obj registry.Object, stays bool) {
	o := obj.(*Object)
	if _, sent := o.Fields["status"]; v.status && sent {
		delete(o.Fields, "status")
		if stays {
			o.version.pruneAndDefault(o.Fields)
		}
	}
	obj.SetGeneration(1)
}

func (v *version) prepareUpdate(obj, old registry.Object) {
	now, before := obj.(*Object), old.(*Object)
	if v.status {
		keep(now, before, "status")
	}
	now.Generation = before.Generation
	if !validators.Equal(now.Fields, before.Fields) {
		now.Generation++
	}
}

// prepareStatusUpdate reverts everything except the status.
func prepareStatusUpdate(obj, old registry.Object) {
	now, before := obj.(*Object), old.DeepCopyObject().(*Object)
	keep(before, now, "status")
	before.ManagedFields, before.ResourceVersion = now.ManagedFields, now.ResourceVersion
	now.ObjectMeta, now.Fields = before.ObjectMeta, before.Fields
}

// keep copies a field from one object to another, or deletes it if from lacks it.
func keep(to, from *Object, name string) {
	if value, ok := from.Fields[name]; ok {
		to.Fields[name] = value
		return
	}
	delete(to.Fields, name)
}

// resetByStatus returns all top-level fields of the schema except status.
func resetByStatus(schema *apiextensionsv1.CustomResourceValidation) []string {
	out := []string{"metadata"}
	if schema == nil || schema.OpenAPIV3Schema == nil {
		return out
	}
	for name := range schema.OpenAPIV3Schema.Properties {
		if name != "status" && name != "metadata" && name != "apiVersion" && name != "kind" {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
