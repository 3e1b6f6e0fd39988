package ingress

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/sdk"
)

// key identifies a Gateway API object.
type key struct{ kind, namespace, name string }

func (k key) String() string {
	if k.namespace == "" {
		return k.kind + " " + k.name
	}
	return k.kind + " " + k.namespace + "/" + k.name
}

func (k key) get(ctx context.Context, client *sdk.Client) (*unstructured.Unstructured, error) {
	return sdk.DynamicOf(client, schema.GroupVersion(gatewayv1.GroupVersion).WithKind(k.kind)).Get(ctx, k.namespace, k.name)
}

// into reads the object into a value of its Go type.
func (k key) into(ctx context.Context, client *sdk.Client, obj any) (*unstructured.Unstructured, error) {
	u, err := k.get(ctx, client)
	if err != nil {
		return nil, err
	}
	return u, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, obj)
}

// parentOf resolves a reference from an object in the namespace, and reports whether the target is a Gateway
// or a ListenerSet.
func parentOf(namespace string, ref gatewayv1.ParentReference) (key, bool) {
	k := key{string(ptr.Deref(ref.Kind, "Gateway")), string(ptr.Deref(ref.Namespace, gatewayv1.Namespace(namespace))), string(ref.Name)}
	return k, ptr.Deref(ref.Group, gatewayv1.GroupName) == gatewayv1.GroupName && (k.kind == "Gateway" || k.kind == "ListenerSet")
}

// Mistyped describes a reference that seems meant for a Gateway or a ListenerSet, but has the wrong kind or
// group, so that no controller will ever process it. It returns "" for all other references.
func Mistyped(ref gatewayv1.ParentReference) string {
	k, known := parentOf("", ref)
	if known || (!strings.EqualFold(k.kind, "Gateway") && !strings.EqualFold(k.kind, "ListenerSet")) {
		return ""
	}
	return fmt.Sprintf("the parent %s has kind %s and group %q: use the kind Gateway or ListenerSet, and omit the group", ref.Name, k.kind, ptr.Deref(ref.Group, gatewayv1.GroupName))
}

// dependenciesOf returns the parents of a route, the Gateway of a ListenerSet, or the class of a Gateway.
func dependenciesOf(u *unstructured.Unstructured) (out []key) {
	var o struct {
		Spec struct {
			Class      string                      `json:"gatewayClassName"`
			ParentRef  *gatewayv1.ParentReference  `json:"parentRef"`
			ParentRefs []gatewayv1.ParentReference `json:"parentRefs"`
		} `json:"spec"`
	}
	if runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &o) != nil {
		return nil
	}
	if o.Spec.Class != "" {
		return []key{{kind: "GatewayClass", name: o.Spec.Class}}
	}
	if o.Spec.ParentRef != nil {
		o.Spec.ParentRefs = []gatewayv1.ParentReference{*o.Spec.ParentRef}
	}
	for _, ref := range o.Spec.ParentRefs {
		// No kind depends on itself, so there are no cycles.
		if k, ok := parentOf(u.GetNamespace(), ref); ok && k.kind != u.GetKind() {
			out = append(out, k)
		}
	}
	return out
}

// Missing names a missing GatewayClass or parent that a Gateway API object depends on, directly or
// indirectly. It returns "" if nothing is missing among the objects that the caller may read.
func Missing(ctx context.Context, client *sdk.Client, u *unstructured.Unstructured) string {
	for _, k := range dependenciesOf(u) {
		parent, err := k.get(ctx, client)
		if apierrors.IsNotFound(err) {
			return "there is no " + k.String()
		} else if err != nil {
			continue
		}
		if why := Missing(ctx, client, parent); why != "" {
			return k.String() + ": " + why
		}
	}
	return ""
}
