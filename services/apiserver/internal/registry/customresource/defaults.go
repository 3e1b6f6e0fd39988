package customresource

import (
	"fmt"

	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Defaults multiply: each item of a list gets a copy, and a default can itself be a list whose items have defaults.
const (
	// maxDefaultsSize bounds the memory that defaults add to one object, in bytes.
	maxDefaultsSize = 8 << 20
	// valueSize and mapSize estimate the memory of any decoded value and of an empty map.
	valueSize, mapSize = 32, 300
)

// applyDefaults sets the missing fields that have a default. It sets none if the defaults are too large. Validation
// rejects such an object, but a stored object stays readable after its CRD has gained a default.
func (v *version) applyDefaults(fields map[string]any) {
	if v.defaultsFit(fields) {
		defaulting.Default(fields, v.defaults())
	}
}

func (v *version) defaultsFit(fields map[string]any) bool {
	var size defaultsSize
	size.addMissing(fields, v.defaults())
	return size <= maxDefaultsSize
}

// validateDefaultsSize rejects an object that applyDefaults has skipped, unless it also skips before, the stored object.
func (v *version) validateDefaultsSize(content, before map[string]any) field.ErrorList {
	if v.defaultsFit(content) || (before != nil && !v.defaultsFit(before)) {
		return nil
	}
	return field.ErrorList{field.Forbidden(field.NewPath("object"), fmt.Sprintf(
		"the CRD's defaults would add more than %d MiB to the object: shorten its lists, or the defaults of their items", maxDefaultsSize>>20))}
}

// onlyDefaults returns the parts of a schema that lead to a default, or nil if there are none.
func onlyDefaults(s *structural.Structural) *structural.Structural {
	if s == nil {
		return nil
	}
	out := &structural.Structural{Default: s.Default, Nullable: s.Nullable, Items: onlyDefaults(s.Items)}
	for name, property := range s.Properties {
		kept := onlyDefaults(&property)
		if kept == nil {
			continue
		}
		if out.Properties == nil {
			out.Properties = map[string]structural.Structural{}
		}
		out.Properties[name] = *kept
	}
	if s.AdditionalProperties != nil {
		if kept := onlyDefaults(s.AdditionalProperties.Structural); kept != nil {
			out.AdditionalProperties = &structural.StructuralOrBool{Structural: kept}
		}
	}
	if out.Default.Object == nil && out.Items == nil && out.Properties == nil && out.AdditionalProperties == nil {
		return nil
	}
	return out
}

// defaultsSize estimates the bytes that defaulting would add, without copying anything. It stops soon after maxDefaultsSize.
type defaultsSize int

// addMissing adds the defaults within value.
func (d *defaultsSize) addMissing(value any, s *structural.Structural) {
	if s == nil || *d > maxDefaultsSize {
		return
	}
	switch value := value.(type) {
	case map[string]any:
		for name, property := range s.Properties {
			*d++ // Looking for a field takes time, even if it adds nothing.
			child, found := value[name]
			if !found {
				property.Nullable = false
			}
			if d.addField(child, &property) {
				*d += defaultsSize(len(name))
			}
		}
		if s.AdditionalProperties != nil {
			for _, child := range value {
				d.addField(child, s.AdditionalProperties.Structural)
			}
		}
	case []any:
		if s.Items != nil {
			for _, item := range value {
				d.addField(item, s.Items)
			}
		}
	}
}

// addField adds the default that replaces a null, and the defaults within the result. It reports whether it replaced a null.
func (d *defaultsSize) addField(value any, s *structural.Structural) (replaced bool) {
	replaced = value == nil && !s.Nullable && s.Default.Object != nil
	if replaced {
		value = s.Default.Object
		d.addValue(value)
	}
	d.addMissing(value, s)
	return replaced
}

func (d *defaultsSize) addValue(value any) {
	if *d > maxDefaultsSize {
		return
	}
	*d += valueSize
	switch value := value.(type) {
	case string:
		*d += defaultsSize(len(value))
	case map[string]any:
		*d += mapSize
		for name, child := range value {
			*d += defaultsSize(len(name))
			d.addValue(child)
		}
	case []any:
		for _, item := range value {
			d.addValue(item)
		}
	}
}
