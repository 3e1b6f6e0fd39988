package edit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	editv1 "github.com/musterhq/muster/proto/muster/edit/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

const (
	maxObjects = 1000
	// maxRequestBytes limits the JSON of a request, all of which is decoded before it is authorized.
	maxRequestBytes = 4 << 20
	// maxStoredBytes limits the JSON of the stored objects, which the response contains twice.
	maxStoredBytes = 16 << 20
	typePrefix     = "type.googleapis.com/"
)

// manifest is one object of a request.
type manifest struct {
	gvk       schema.GroupVersionKind
	kind      *registry.Kind // nil if only a CRD in the same request defines the kind
	resource  schema.GroupResource
	key       *apiv1.ObjectKey
	operation *apiv1.Operation
}

// Apply implements EditService.
func (s *Service) Apply(ctx context.Context, r *editv1.ApplyRequest) (*editv1.ApplyResponse, error) {
	if err := checkRequest(r); err != nil {
		return nil, rpc.Refused(err)
	}
	ctx, release, err := s.prepay(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s.objects.CatchUp(ctx)
	d := decoder{request: r, kinds: s.objects.Kinds(), defined: map[schema.GroupKind]apiextensionsv1.CustomResourceDefinitionSpec{}}
	var manifests []manifest
	var operations []*apiv1.Operation
	for i, text := range r.GetObjects() {
		m, err := d.decode([]byte(text))
		if err != nil {
			return nil, rpc.Refused(objects.AtOperation(i, len(r.GetObjects()), err))
		}
		manifests, operations = append(manifests, m), append(operations, m.operation)
	}
	out, size := &editv1.ApplyResponse{}, 0
	for _, m := range manifests {
		before, err := s.stored(ctx, m)
		if err != nil {
			return nil, err
		}
		size += len(before)
		if size > maxStoredBytes {
			return nil, rpc.Refused(apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("the stored objects exceed %d MiB: apply fewer objects", maxStoredBytes>>20)))
		}
		out.Results = append(out.Results, &editv1.Result{Resource: m.resource.String(), Before: before})
	}
	done, err := s.transact(ctx, operations, r.GetDryRun())
	if err != nil {
		return nil, err
	}
	out.Warnings = done.GetWarnings()
	for i, result := range out.GetResults() {
		result.Created = done.GetChanges()[i] == apiv1.Change_CHANGE_CREATED
		if result.After, err = manifests[i].toJSON(done.GetObjects()[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func checkRequest(r *editv1.ApplyRequest) error {
	size := 0
	for _, text := range r.GetObjects() {
		size += len(text)
	}
	switch {
	case r.GetFieldManager() == "":
		return apierrors.NewBadRequest("field_manager is required")
	case len(r.GetObjects()) > maxObjects || size > maxRequestBytes:
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("a request is limited to %d objects and %d MiB", maxObjects, maxRequestBytes>>20))
	}
	return nil
}

// stored returns the current object in JSON, or nothing if the object does not exist or the caller may not get it.
func (s *Service) stored(ctx context.Context, m manifest) (string, error) {
	if m.kind == nil || m.operation.GetCreate() != nil {
		return "", nil
	}
	got, err := call(ctx, s.api, apiv1.ObjectService_Get_FullMethodName, s.api.Get, &apiv1.GetRequest{Key: m.key})
	if code := status.Code(err); code == codes.NotFound || code == codes.PermissionDenied {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return m.toJSON(got.GetObject())
}

func (m manifest) toJSON(raw *anypb.Any) (string, error) {
	var obj registry.Object = &customresource.Object{} // The request may have changed the schema.
	if m.kind != nil && m.kind.DefinedBy == "" {
		obj = m.kind.New()
	}
	if err := obj.Unmarshal(raw.GetValue()); err != nil {
		return "", fmt.Errorf("decode %s %q: %w", m.resource, m.key.GetName(), err)
	}
	obj.GetObjectKind().SetGroupVersionKind(m.gvk)
	out, err := json.Marshal(obj)
	return string(out), err
}

// decoder translates the objects of one request to operations.
type decoder struct {
	request *editv1.ApplyRequest
	kinds   *registry.Table
	defined map[schema.GroupKind]apiextensionsv1.CustomResourceDefinitionSpec // by the earlier objects
}

func (d decoder) decode(data []byte) (m manifest, err error) {
	var head metav1.PartialObjectMetadata
	if err := codec.CheckJSON(data, &head); err != nil {
		return m, err
	}
	if _, err := codec.Ignore.Read(data, &head); err != nil {
		return m, apierrors.NewBadRequest(fmt.Sprintf("the object is not valid: %v", err))
	}
	if m, err = d.identify(&head); err != nil {
		return m, err
	}
	manager := d.request.GetFieldManager()
	m.operation = &apiv1.Operation{Request: &apiv1.Operation_Patch{Patch: &apiv1.PatchRequest{
		Key: m.key, Type: apiv1.PatchType_PATCH_TYPE_APPLY, Patch: data, FieldManager: manager, Force: d.request.GetForce()}}}
	_, redefined := d.defined[m.gvk.GroupKind()]
	if m.kind == nil || (redefined && head.ResourceVersion == "" && !d.request.GetCreateOnly()) {
		return m, nil // Server-side apply validates the object with the new schema.
	}
	// Decoding also precedes server-side apply, which would report an unknown field as an internal error.
	obj := m.kind.New()
	if _, err := codec.DecodeJSON(data, obj, m.gvk, codec.Strict); err != nil {
		return m, err
	}
	if crd, ok := any(obj).(*apiextensionsv1.CustomResourceDefinition); ok {
		d.defined[schema.GroupKind{Group: crd.Spec.Group, Kind: crd.Spec.Names.Kind}] = crd.Spec
	}
	obj.SetNamespace(m.key.GetNamespace())
	raw := &anypb.Any{TypeUrl: typePrefix + m.key.GetType()}
	switch {
	case d.request.GetCreateOnly():
		m.operation.Request = &apiv1.Operation_Create{Create: &apiv1.CreateRequest{Object: raw, FieldManager: manager}}
	case head.ResourceVersion != "":
		m.operation.Request = &apiv1.Operation_Update{Update: &apiv1.UpdateRequest{Object: raw, FieldManager: manager}}
	default:
		return m, nil
	}
	raw.Value, err = obj.Marshal()
	return m, err
}

// identify finds an object's kind and key.
func (d decoder) identify(head *metav1.PartialObjectMetadata) (manifest, error) {
	m := manifest{gvk: head.GroupVersionKind(), key: &apiv1.ObjectKey{Name: head.Name}}
	crd, defined := d.defined[m.gvk.GroupKind()]
	kind, served := d.kinds.ByKind(m.gvk)
	namespaced := crd.Scope == apiextensionsv1.NamespaceScoped
	switch {
	case head.APIVersion == "" || head.Kind == "":
		return m, apierrors.NewBadRequest("apiVersion and kind are required")
	case head.Name == "" && (!d.request.GetCreateOnly() || head.GenerateName == ""):
		return m, apierrors.NewBadRequest("metadata.name is required")
	case served:
		m.kind, m.resource, m.key.Type, namespaced = kind, kind.GroupResource(), kind.Type, kind.Namespaced
	case defined:
		m.resource, m.key.Type = schema.GroupResource{Group: crd.Group, Resource: crd.Names.Plural}, sdk.CustomType(m.gvk)
	default:
		return m, apierrors.NewBadRequest(fmt.Sprintf("the cluster does not store the kind %q in version %q: check the spelling, or create its CRD first", head.Kind, head.APIVersion))
	}
	if namespaced {
		m.key.Namespace = cmp.Or(head.Namespace, d.request.GetNamespace(), metav1.NamespaceDefault)
	}
	return m, nil
}
