// Package confidential marks the objects, other than Secrets, into which a Git source has put a decrypted value. The
// change history omits the content of those objects.
package confidential

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/internal/text/redact"
)

// Annotation has the value "true". It is also on a pod template with a decrypted value, which controllers copy.
const Annotation = "muster.io/confidential"

// exempt has Secrets, whose values are never recorded, and the kinds that an undo needs to bring data back.
var exempt = []string{"Secret", "Namespace", "PersistentVolumeClaim", "PersistentVolume", "CustomResourceDefinition"}

// Mark annotates an object if it contains one of the values, and reports whether it has done so.
func Mark(o *unstructured.Unstructured, values []string) bool {
	if slices.Contains(exempt, o.GetKind()) {
		return false
	}
	identity := []string{o.GetAPIVersion(), o.GetKind(), o.GetNamespace(), o.GetName()}
	values = slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		return len(value) < redact.MinLength || slices.Contains(identity, value)
	})
	if len(values) == 0 || !(markTemplates(o.Object, values) || hasInBinaryData(o, values)) {
		return false
	}
	annotate(o.Object)
	return true
}

// markTemplates reports whether a node contains one of the values, and annotates the pod templates that do.
func markTemplates(node any, values []string) (found bool) {
	switch node := node.(type) {
	case string:
		return slices.ContainsFunc(values, func(value string) bool { return strings.Contains(node, value) })
	case int64:
		return markTemplates(strconv.FormatInt(node, 10), values)
	case []any:
		for _, item := range node {
			found = markTemplates(item, values) || found
		}
	case map[string]any:
		for key, field := range node {
			if !markTemplates(field, values) {
				continue
			}
			found = true
			template, _ := field.(map[string]any)
			if key == "template" && isPod(template) {
				annotate(template)
			}
		}
	}
	return found
}

func hasInBinaryData(o *unstructured.Unstructured, values []string) bool {
	files, _, _ := unstructured.NestedStringMap(o.Object, "binaryData")
	for _, encoded := range files {
		content, _ := base64.StdEncoding.DecodeString(encoded) // The server rejects an invalid encoding.
		if markTemplates(string(content), values) {
			return true
		}
	}
	return false
}

func isPod(template map[string]any) bool {
	spec, _ := template["spec"].(map[string]any)
	return spec["containers"] != nil
}

// annotate also replaces a null, which YAML has for an empty section.
func annotate(object map[string]any) {
	for _, key := range []string{"metadata", "annotations"} {
		section, _ := object[key].(map[string]any)
		if section == nil {
			section = map[string]any{}
			object[key] = section
		}
		object = section
	}
	object[Annotation] = "true"
}
