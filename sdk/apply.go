package sdk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// Apply performs server-side apply on an object of type T, and creates the object if it does not exist.
// manager is the field manager's name, at most 128 bytes. The manifest must contain exactly the fields that
// the manager owns: fields that it applied before and now omits are removed, unless another manager owns
// them. Changing a field that another manager owns fails with 409 Conflict, with one cause per field; see
// [Force].
//
// The manifest is YAML or JSON as a []byte, or any value that marshals to JSON, such as an object, a
// client-go apply configuration or a map. It must set metadata.name.
func Apply[T AnyObject](ctx context.Context, c *Client, manager string, manifest any, opts ...WriteOption) (T, error) {
	return perform[T](ctx, c, ApplyOp[T](manager, manifest, opts...))
}

// ApplyStatus is like [Apply] for the status subresource. The object must exist.
func ApplyStatus[T AnyObject](ctx context.Context, c *Client, manager string, manifest any, opts ...WriteOption) (T, error) {
	return perform[T](ctx, c, applyOp(TypeNameOf[T](), manager, "status", manifest, opts))
}

// ApplyOp returns an operation that performs [Apply].
func ApplyOp[T AnyObject](manager string, manifest any, opts ...WriteOption) Operation {
	return applyOp(TypeNameOf[T](), manager, "", manifest, opts)
}

// ApplyTypeOp is like [ApplyOp] for a type that is known only at run time. typ is the Kubernetes message
// name, as returned by [TypeName].
func ApplyTypeOp(typ, manager string, manifest any, opts ...WriteOption) Operation {
	return applyOp(typ, manager, "", manifest, opts)
}

func applyOp(typ, manager, subresource string, manifest any, opts []WriteOption) Operation {
	raw, meta, err := readManifest(manifest)
	k := &apiv1.ObjectKey{Type: typ, Namespace: meta.Namespace, Name: meta.Name}
	op := patchOp("apply", k, subresource, apiv1.PatchType_PATCH_TYPE_APPLY, raw, opts)
	op.op.GetPatch().FieldManager = manager
	op.err = err
	if err == nil && manager == "" {
		op.err = errors.New("field manager name is required")
	}
	return op
}

// readManifest converts a manifest to JSON and extracts its name and namespace.
func readManifest(manifest any) (raw []byte, meta metav1.ObjectMeta, err error) {
	if text, ok := manifest.([]byte); ok {
		raw, err = utilyaml.ToJSON(text)
	} else {
		raw, err = json.Marshal(manifest)
	}
	if err != nil {
		return nil, meta, fmt.Errorf("read manifest: %w", err)
	}
	var named struct {
		Metadata struct {
			Name      string `json:"name"`
			Namespace string `json:"namespace"`
		} `json:"metadata"`
	}
	if err := json.Unmarshal(raw, &named); err != nil {
		return nil, meta, fmt.Errorf("read manifest: %w", err)
	}
	meta.Name, meta.Namespace = named.Metadata.Name, named.Metadata.Namespace
	if meta.Name == "" {
		return nil, meta, errors.New("read manifest: metadata.name is empty")
	}
	return raw, meta, nil
}
