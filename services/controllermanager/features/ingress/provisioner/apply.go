package provisioner

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

const (
	fieldManager = "muster-ingress"
	// appliedAnnotation is a hash of the last applied manifest. It detects a removed field, which otherwise
	// looks like a field that someone else added.
	appliedAnnotation = "muster.io/applied"
)

// apply applies an object, unless the cached object already includes it. Fields that administrators add are
// kept, such as an annotation for their load balancer or a memory limit for the proxies.
func apply[T sdk.Object](ctx context.Context, client *sdk.Client, cache *informer.Informer[T], obj T) error {
	want, err := manifestOf(obj)
	if err != nil {
		return err
	}
	if have, ok := cache.Get(obj.GetNamespace(), obj.GetName()); ok {
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(have)
		if err != nil {
			return err
		}
		fields["apiVersion"], fields["kind"] = want["apiVersion"], want["kind"]
		if includes(fields, want) {
			return nil
		}
		// If the cache is stale, this must not recreate the object without the administrator's settings.
		section(want, "metadata")["uid"] = have.GetUID()
	}
	return send[T](ctx, client, fieldManager, want)
}

func send[T sdk.Object](ctx context.Context, client *sdk.Client, manager string, manifest map[string]any) error {
	if _, err := sdk.Apply[T](ctx, client, manager, manifest, sdk.Force()); err != nil {
		return fmt.Errorf("apply %s %s: %w", manifest["kind"], section(manifest, "metadata")["name"], err)
	}
	return nil
}

func manifestOf(obj sdk.Object) (map[string]any, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	if err != nil {
		return nil, err
	}
	delete(fields, "status")
	text, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	return fields, unstructured.SetNestedField(fields, fmt.Sprintf("%x", sum[:8]), "metadata", "annotations", appliedAnnotation)
}

// includes reports whether have contains all of want. Both are decoded JSON values.
func includes(have, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := have.(map[string]any)
		for name, value := range want {
			if !includes(fields[name], value) {
				return false
			}
		}
		return true
	case nil:
		return true
	case []any:
		items, _ := have.([]any)
		return !slices.ContainsFunc(want, func(value any) bool {
			return !slices.ContainsFunc(items, func(item any) bool { return includes(item, value) })
		})
	}
	return have == want
}

// deleteManaged deletes the cached version of an object, if Muster created it.
func deleteManaged[T sdk.Object](ctx context.Context, client *sdk.Client, cache *informer.Informer[T], namespace, name string) error {
	obj, ok := cache.Get(namespace, name)
	if !ok || obj.GetDeletionTimestamp() != nil || obj.GetLabels()[configstore.ManagedBy] != configstore.Manager {
		return nil
	}
	err := sdk.Delete[T](ctx, client, namespace, name, sdk.DeleteOptions{UID: obj.GetUID()})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s %s: %w", sdk.TypeName(obj), name, err)
	}
	return nil
}
