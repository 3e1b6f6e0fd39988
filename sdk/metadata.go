package sdk

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

// Kind describes a kind that the cluster serves.
type Kind struct {
	// Type is the Kubernetes message name, such as "k8s.io.api.apps.v1.Deployment".
	Type string
	schema.GroupVersionKind
	// Resource is the plural name, such as "deployments".
	Resource   string
	Namespaced bool
	// Verbs are the supported verbs, as in Kubernetes discovery, such as "get" and "create".
	Verbs []string
	// StoredType is set if the same objects are also served as another type.
	StoredType string
}

// Kinds returns all kinds that the cluster serves. It is retried while no server is available.
func (c *Client) Kinds(ctx context.Context) ([]Kind, error) {
	kinds, err := withRetry(ctx, c, shouldRetry, func(ctx context.Context) ([]Kind, error) {
		ctx, cancel := c.withDefaultTimeout(ctx)
		defer cancel()
		resp, err := c.objects.Kinds(ctx, &apiv1.KindsRequest{})
		if err != nil {
			return nil, fromGRPC(ctx, err)
		}
		var out []Kind
		for _, k := range resp.GetKinds() {
			out = append(out, Kind{
				Type: k.GetType(), Group: k.GetGroup(), Version: k.GetVersion(), Kind: k.GetKind(),
				Resource: k.GetResource(), Namespaced: k.GetNamespaced(), Verbs: k.GetVerbs(), StoredType: k.GetStoredType(),
			})
		}
		return out, nil
	})
	return kinds, wrap(err, "list", "kinds", "", "")
}

// FeatureLevel returns the cluster's feature level, which every authenticated client may read. It is retried while no
// server is available.
func (c *Client) FeatureLevel(ctx context.Context) (uint32, error) {
	resp, err := c.describe(ctx)
	return resp.GetFeatureLevel(), wrap(err, "get", "feature level", "", "")
}

// CIDRs returns the cluster's CIDRs of the primary IP family.
func (c *Client) CIDRs(ctx context.Context) (pods, services netip.Prefix, err error) {
	resp, err := c.describe(ctx)
	pods, _ = netip.ParsePrefix(resp.GetPodCidr())
	services, _ = netip.ParsePrefix(resp.GetServiceCidr())
	return pods, services, wrap(err, "get", "CIDRs", "", "")
}

func (c *Client) describe(ctx context.Context) (*apiv1.KindsResponse, error) {
	return withRetry(ctx, c, shouldRetry, func(ctx context.Context) (*apiv1.KindsResponse, error) {
		ctx, cancel := c.withDefaultTimeout(ctx)
		defer cancel()
		resp, err := c.objects.Kinds(ctx, &apiv1.KindsRequest{})
		if err != nil {
			return nil, fromGRPC(ctx, err)
		}
		return resp, nil
	})
}

// Metadata is a metadata-only client for a type that is known only at run time. Its methods return objects
// as PartialObjectMetadata.
type Metadata struct {
	client *Client
	typ    string
}

// CustomPrefix is the prefix of the type names of custom resources, and of no other type.
const CustomPrefix = "custom."

// CustomType returns the type name of a kind that a CustomResourceDefinition defines.
func CustomType(gvk schema.GroupVersionKind) string {
	return CustomPrefix + gvk.Group + "." + gvk.Version + "." + gvk.Kind
}

// Custom reports whether a CustomResourceDefinition defines the kind.
func (k Kind) Custom() bool { return k.Type == CustomType(k.GroupKind().WithVersion(k.Version)) }

// MetadataOf returns a metadata-only client for a type name such as "k8s.io.api.core.v1.Pod".
func MetadataOf(c *Client, typ string) Metadata { return Metadata{client: c, typ: typ} }

func (m Metadata) key(namespace, name string) *apiv1.ObjectKey {
	return &apiv1.ObjectKey{Type: m.typ, Namespace: namespace, Name: name}
}

// Get returns the metadata of one object. See [Get].
func (m Metadata) Get(ctx context.Context, namespace, name string) (*metav1.PartialObjectMetadata, error) {
	obj, err := withRetry(ctx, m.client, shouldRetry, func(ctx context.Context) (*metav1.PartialObjectMetadata, error) {
		ctx, cancel := m.client.withDefaultTimeout(ctx)
		defer cancel()
		resp, err := m.client.objects.Get(ctx, &apiv1.GetRequest{Key: m.key(namespace, name), MetadataOnly: true})
		if err != nil {
			return nil, fromGRPC(ctx, err)
		}
		return Decode[*metav1.PartialObjectMetadata](resp.GetObject())
	})
	return obj, wrap(err, "get", m.typ, namespace, name)
}

// List returns the metadata of the selected objects. See [List].
func (m Metadata) List(ctx context.Context, opts ListOptions) (*Page[*metav1.PartialObjectMetadata], error) {
	return list[*metav1.PartialObjectMetadata](ctx, m.client, opts, m.typ, true)
}

// Watch starts a watch of the metadata of the selected objects. See [Watch].
func (m Metadata) Watch(ctx context.Context, opts WatchOptions) *Watcher[*metav1.PartialObjectMetadata] {
	return newWatcher[*metav1.PartialObjectMetadata](ctx, m.client, opts, m.typ, true)
}

// Patch patches an object and returns its new metadata. See [Patch].
func (m Metadata) Patch(ctx context.Context, namespace, name string, pt types.PatchType, patch []byte) (*metav1.PartialObjectMetadata, error) {
	typ, ok := patchTypes[pt]
	if !ok {
		return nil, fmt.Errorf("unsupported patch type %q", pt)
	}
	o, err := m.client.perform(ctx, Operation{verb: "patch", typ: m.typ, namespace: namespace, name: name,
		op: &apiv1.Operation{Request: &apiv1.Operation_Patch{Patch: &apiv1.PatchRequest{Key: m.key(namespace, name), Type: typ, Patch: patch}}}})
	if err != nil {
		return nil, wrap(err, "patch", m.typ, namespace, name)
	}
	return m.decode(o)
}

// PatchOp returns an operation that patches an object. See [PatchOp].
func (m Metadata) PatchOp(namespace, name string, pt types.PatchType, patch []byte, opts ...WriteOption) Operation {
	typ, ok := patchTypes[pt]
	o := patchOp("patch", m.key(namespace, name), "", typ, patch, opts)
	if !ok {
		o.err = fmt.Errorf("unsupported patch type %q", pt)
	}
	return o
}

// decode decodes the metadata, which is the first field of every object, and skips the rest.
func (m Metadata) decode(o exchange.Object) (*metav1.PartialObjectMetadata, error) {
	if got := strings.TrimPrefix(o.TypeURL, typeURLPrefix); got != m.typ {
		return nil, fmt.Errorf("decode %s: the response contains a %s", m.typ, got)
	}
	out := &metav1.PartialObjectMetadata{}
	for _, part := range o.Parts {
		if err := out.Unmarshal(part); err != nil {
			return nil, fmt.Errorf("decode %s: %w", m.typ, err)
		}
	}
	return out, nil
}

// Delete deletes an object. See [Delete].
func (m Metadata) Delete(ctx context.Context, namespace, name string, opts DeleteOptions) error {
	_, err := m.client.perform(ctx, m.DeleteOp(namespace, name, opts))
	return wrap(err, "delete", m.typ, namespace, name)
}

// DeleteOp returns an operation that deletes an object. See [DeleteOp].
func (m Metadata) DeleteOp(namespace, name string, opts DeleteOptions) Operation {
	return deleteOp(m.key(namespace, name), opts)
}
