package health

import (
	"cmp"
	"reflect"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

type condition struct{ status, reason string }

// conditions holds an object's conditions by type.
type conditions map[string]condition

// conditionsOf reads status.conditions of a built-in kind. Each kind has its own Go type for them.
func conditionsOf(obj registry.Object) conditions {
	status := reflect.ValueOf(obj).Elem().FieldByName("Status")
	if status.Kind() != reflect.Struct {
		return nil
	}
	list := status.FieldByName("Conditions")
	if list.Kind() != reflect.Slice {
		return nil
	}
	all := conditions{}
	for _, c := range list.Seq2() {
		all[c.FieldByName("Type").String()] = condition{
			status: c.FieldByName("Status").String(),
			reason: c.FieldByName("Reason").String(),
		}
	}
	return all
}

// conditionsIn reads the conditions in a part of a custom resource, which may have any shape.
func conditionsIn(part any) conditions {
	all := conditions{}
	for _, c := range customresource.Field[[]any](part, "conditions") {
		all[customresource.Field[string](c, "type")] = condition{
			status: customresource.Field[string](c, "status"),
			reason: customresource.Field[string](c, "reason"),
		}
	}
	return all
}

// ofConditions uses the first of the conditions that conventionally summarize an object.
func ofConditions(all conditions) (viewv1.Health, string) {
	for _, summary := range []string{"Ready", "Available", "Programmed", "Established", "Accepted"} {
		c, ok := all[summary]
		switch {
		case !ok:
		case c.status == "True":
			return healthy, summary
		case c.status == "False":
			return failing, cmp.Or(c.reason, "Not"+summary)
		default:
			return progressing, cmp.Or(c.reason, "Pending")
		}
	}
	return none, ""
}

func ofCustom(obj registry.Unstructured) (viewv1.Health, string) {
	content, err := obj.Content()
	if err != nil {
		return none, ""
	}
	gvk := obj.GetObjectKind().GroupVersionKind()
	if gvk.Group == "gateway.networking.k8s.io" && customresource.Field[[]any](content["spec"], "parentRefs") != nil {
		return ofRoute(customresource.Field[[]any](content["status"], "parents"))
	}
	return ofConditions(conditionsIn(content["status"]))
}

// ofRoute combines the conditions that each of its parents gives a route of the Gateway API.
func ofRoute(parents []any) (viewv1.Health, string) {
	var accepted int
	var reason string
	for _, parent := range parents {
		all := conditionsIn(parent)
		if c := all["Accepted"]; c.status != "True" {
			reason = cmp.Or(c.reason, "NotAccepted")
			continue
		}
		accepted++
		if c := all["ResolvedRefs"]; c.status == "False" {
			reason = cmp.Or(c.reason, "UnresolvedRefs")
		}
	}
	switch {
	case len(parents) == 0:
		return degraded, "Pending"
	case accepted == 0:
		return failing, reason
	case reason != "":
		return degraded, reason
	}
	return healthy, "Accepted"
}
