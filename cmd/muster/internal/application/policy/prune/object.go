package prune

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
	"github.com/musterhq/muster/sdk"
)

// Object is an object of any kind.
type Object struct {
	// Object has the kind's Go type, is unstructured for a custom resource, or has only metadata if no rule needs more.
	metav1.Object
	Kind schema.GroupKind
}

// String names the object as kubectl does.
func (o Object) String() string { return strings.ToLower(o.Kind.String()) + "/" + o.GetName() }

// is reports whether the object has one of the kinds, given as Kind.group.
func (o Object) is(kinds ...string) bool { return slices.Contains(kinds, o.Kind.String()) }

func (o Object) isCustom() bool { return !builtin.IsGroup(o.Kind.Group) }

var registerTypes = sync.OnceFunc(func() { sdk.RegisterTypes(builtin.Scheme()) })

// Get reads a whole object.
func Get(ctx context.Context, api *sdk.Client, kind schema.GroupVersionKind, namespace, name string) (Object, error) {
	registerTypes()
	u, err := sdk.DynamicOf(api, kind).Get(ctx, namespace, name)
	if err != nil {
		return Object{}, err
	}
	return convert(kind, u)
}

// Of returns the Object of a built-in kind's Go type. For nil, it returns the zero value.
func Of(o sdk.Object) Object {
	if o == nil {
		return Object{}
	}
	kinds, _, _ := builtin.Scheme().ObjectKinds(o) // Every built-in type has a kind.
	return Object{o, kinds[0].GroupKind()}
}

// Decode returns the object of a manifest in JSON.
func Decode(manifest []byte) (Object, error) {
	u := &unstructured.Unstructured{}
	if err := u.UnmarshalJSON(manifest); err != nil {
		return Object{}, err
	}
	return convert(u.GroupVersionKind(), u)
}

func convert(kind schema.GroupVersionKind, u *unstructured.Unstructured) (Object, error) {
	blank, _ := builtin.Scheme().New(kind) // A custom resource has no Go type.
	typed, ok := blank.(metav1.Object)
	if !ok {
		return Object{u, kind.GroupKind()}, nil
	}
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, typed)
	return Object{typed, kind.GroupKind()}, err
}

// Namespace has the objects that a deletion in a namespace can affect.
type Namespace struct {
	Objects []Object
	// Unreadable names the resources that the rules depend on, but that the client may not list.
	Unreadable []string
}

// ReadNamespace lists the objects of a namespace. For "", it lists nothing.
func ReadNamespace(ctx context.Context, api *sdk.Client, served []sdk.Kind, name string) (Namespace, error) {
	registerTypes()
	var n Namespace
	seen := sets.New[schema.GroupKind]()
	for _, kind := range served {
		if name == "" || !kind.Namespaced || kind.Kind == "Event" || !slices.Contains(kind.Verbs, "list") || seen.Has(kind.GroupKind()) {
			continue
		}
		seen.Insert(kind.GroupKind())
		err := n.list(ctx, api, kind, sdk.ListOptions{Namespace: name})
		switch {
		case apierrors.IsForbidden(err) && isEssential(kind):
			n.Unreadable = append(n.Unreadable, kind.Resource)
		case apierrors.IsForbidden(err), sdk.IsNotServed(err): // Even the role admin cannot list every kind.
		case err != nil:
			return n, fmt.Errorf("find what depends on the objects to delete: %w", err)
		}
	}
	return n, nil
}

func isEssential(kind sdk.Kind) bool {
	return kind.Group == "apps" || kind.Group == "batch" || slices.Contains([]string{"Pod", "PersistentVolumeClaim"}, kind.GroupKind().String())
}

func (n *Namespace) list(ctx context.Context, api *sdk.Client, kind sdk.Kind, options sdk.ListOptions) error {
	if kind.Group == "" && (kind.Kind == "Secret" || kind.Kind == "ConfigMap") { // They are large, and refer to nothing.
		page, err := sdk.MetadataOf(api, kind.Type).List(ctx, options)
		if err != nil {
			return err
		}
		for _, item := range page.Items {
			n.Objects = append(n.Objects, Object{item, kind.GroupKind()})
		}
		return nil
	}
	page, err := sdk.DynamicOf(api, kind.GroupVersionKind).List(ctx, options)
	if err != nil {
		return err
	}
	for _, item := range page.Items {
		item.SetManagedFields(nil)
		o, err := convert(kind.GroupVersionKind, item)
		if err != nil {
			return err
		}
		n.Objects = append(n.Objects, o)
	}
	return nil
}

// Dependents returns the objects that the garbage collector may delete with an owner, directly or not.
func (n Namespace) Dependents(owner Object) []Object {
	found := []Object{owner}
	seen := sets.New(owner.GetUID())
	for i := 0; i < len(found); i++ {
		uid := found[i].GetUID()
		for _, o := range n.Objects {
			isOwned := slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.UID == uid })
			if isOwned && !seen.Has(o.GetUID()) {
				seen.Insert(o.GetUID())
				found = append(found, o)
			}
		}
	}
	return found[1:]
}
