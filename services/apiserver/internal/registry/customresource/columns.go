package customresource

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metatable "k8s.io/apimachinery/pkg/api/meta/table"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/util/jsonpath"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	// MaxColumns limits the printer columns of a version, and maxCell the bytes of a cell. Each column can repeat the whole object.
	MaxColumns = 100
	maxCell    = 16 << 10
)

// find compiles a JSONPath. The returned function yields nil if the path is missing. It always does so for a stored path
// that exceeds a limit, so that the CRD is still served.
func find(name, path string) (func(obj registry.Object) any, *jsonpath.JSONPath, error) {
	parsed, err := bounded.JSONPath(name, path)
	if bounded.IsLimit(err) {
		return func(registry.Object) any { return nil }, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("parse JSONPath %q: %w", path, err)
	}
	parsed.AllowMissingKeys(true)
	return func(obj registry.Object) any {
		content, err := obj.(*Object).Content()
		if err != nil {
			return nil
		}
		results, err := parsed.FindResults(content)
		if err != nil || len(results) == 0 || len(results[0]) == 0 {
			return nil
		}
		return results[0][0].Interface()
	}, parsed, nil
}

// columns returns the CRD's printer columns, or only Age if it defines none.
func columns(defined []apiextensionsv1.CustomResourceColumnDefinition) ([]registry.Column, error) {
	if len(defined) == 0 {
		age := registry.Age()
		age.Type = "date"
		return []registry.Column{age}, nil
	}
	defined = defined[:min(len(defined), MaxColumns)]
	out := make([]registry.Column, 0, len(defined))
	for _, c := range defined {
		value, path, err := find(c.Name, c.JSONPath)
		if err != nil {
			return nil, err
		}
		description := c.Description
		if description == "" {
			description = "Custom resource definition column (in JSONPath format): " + c.JSONPath
		}
		out = append(out, registry.Column{
			Name: c.Name, Type: c.Type, Format: c.Format, Description: description, Wide: c.Priority > 0,
			Value: func(obj registry.Object, _ time.Time) any { return cell(c.Type, value(obj), path) },
		})
	}
	return out, nil
}

// cell converts a value for a column of the given type.
func cell(columnType string, value any, path *jsonpath.JSONPath) any {
	if value == nil {
		return nil
	}
	switch columnType {
	case "string":
		var out strings.Builder
		if err := path.PrintResults(&out, []reflect.Value{reflect.ValueOf(value)}); err != nil {
			return nil
		}
		return clip.Ellipsis(out.String(), maxCell)
	case "integer":
		switch n := value.(type) {
		case int64:
			return n
		case float64:
			return int64(n)
		}
	case "number":
		switch n := value.(type) {
		case int64:
			return float64(n)
		case float64:
			return n
		}
	case "boolean":
		if b, ok := value.(bool); ok {
			return b
		}
	case "date":
		var at metav1.Time
		text, ok := value.(string)
		if !ok || at.UnmarshalQueryParameter(text) != nil {
			return "<invalid>"
		}
		return metatable.ConvertToHumanReadableDateType(at)
	}
	return nil
}

// selectable returns the fields that a field selector may name.
func selectable(defined []apiextensionsv1.SelectableField) (func(obj registry.Object) fields.Set, error) {
	if len(defined) == 0 {
		return nil, nil
	}
	values := map[string]func(obj registry.Object) any{}
	for _, f := range defined {
		value, _, err := find("selectableField", f.JSONPath)
		if err != nil {
			return nil, err
		}
		values[strings.TrimPrefix(f.JSONPath, ".")] = value
	}
	return func(obj registry.Object) fields.Set {
		out := fields.Set{}
		for name, value := range values {
			out[name] = ""
			if v := value(obj); v != nil {
				out[name] = fmt.Sprint(v)
			}
		}
		return out
	}, nil
}
