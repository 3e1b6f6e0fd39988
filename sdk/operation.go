package sdk

import (
	"fmt"

	"google.golang.org/protobuf/types/known/anypb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
)

// Operation is one write in a transaction. Create one with [CreateOp] or a similar function. An error in
// building the operation is returned when the transaction runs.
type Operation struct {
	op                         *apiv1.Operation
	err                        error
	warn                       func(string)
	verb, typ, namespace, name string
}

// String describes the operation, for logs.
func (o Operation) String() string {
	return fmt.Sprintf("%s %s %s", o.verb, o.typ, fullName(o.namespace, o.name))
}

// size estimates the encoded size of the operation.
func (o Operation) size() int {
	return 64 + len(o.op.GetCreate().GetObject().GetValue()) + len(o.op.GetUpdate().GetObject().GetValue()) +
		len(o.op.GetUpdateStatus().GetObject().GetValue()) + len(o.op.GetPatch().GetPatch())
}

// checkSize rejects an oversized request before it is sent. gRPC's own error would look like that of an
// oversized response, and would close the stream that other calls share.
func checkSize(bytes int) error {
	if bytes <= maxMessage-1<<20 {
		return nil
	}
	return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("the request is %d bytes; the message size limit is %d bytes", bytes, maxMessage))
}

func fullName(namespace, name string) string {
	switch {
	case namespace == "":
		return name
	case name == "":
		return namespace
	}
	return namespace + "/" + name
}

// CreateOp returns an operation that creates an object.
func CreateOp(obj AnyObject, opts ...WriteOption) Operation {
	return operation("create", obj, opts, func(a *anypb.Any, w writeOptions) *apiv1.Operation {
		return &apiv1.Operation{Request: &apiv1.Operation_Create{Create: &apiv1.CreateRequest{
			Object: a, DryRun: w.dryRun, FieldManager: w.manager}}}
	})
}

// UpdateOp returns an operation that replaces an object, except for its status.
func UpdateOp(obj AnyObject, opts ...WriteOption) Operation {
	return operation("update", obj, opts, func(a *anypb.Any, w writeOptions) *apiv1.Operation {
		return &apiv1.Operation{Request: &apiv1.Operation_Update{Update: &apiv1.UpdateRequest{
			Object: a, DryRun: w.dryRun, FieldManager: w.manager}}}
	})
}

// UpdateStatusOp returns an operation that replaces an object's status.
func UpdateStatusOp(obj AnyObject, opts ...WriteOption) Operation {
	return operation("update status", obj, opts, func(a *anypb.Any, w writeOptions) *apiv1.Operation {
		return &apiv1.Operation{Request: &apiv1.Operation_UpdateStatus{UpdateStatus: &apiv1.UpdateStatusRequest{
			Object: a, DryRun: w.dryRun, FieldManager: w.manager}}}
	})
}

// PatchOp returns an operation that patches an object of type T. subresource is "" or "status".
func PatchOp[T AnyObject](namespace, name, subresource string, pt types.PatchType, patch []byte, opts ...WriteOption) Operation {
	typ, ok := patchTypes[pt]
	o := patchOp("patch", key[T](namespace, name), subresource, typ, patch, opts)
	if !ok {
		o.err = fmt.Errorf("unsupported patch type %q", pt)
	}
	return o
}

func patchOp(verb string, k *apiv1.ObjectKey, subresource string, typ apiv1.PatchType, patch []byte, opts []WriteOption) Operation {
	w := newWriteOptions(opts)
	return Operation{verb: verb, typ: k.GetType(), namespace: k.GetNamespace(), name: k.GetName(), warn: w.warn,
		op: &apiv1.Operation{Request: &apiv1.Operation_Patch{Patch: &apiv1.PatchRequest{
			Key: k, Subresource: subresource, Type: typ, Patch: patch,
			DryRun: w.dryRun, FieldManager: w.manager, Force: w.force, FieldValidation: w.validation}}}}
}

var patchTypes = map[types.PatchType]apiv1.PatchType{
	types.JSONPatchType:           apiv1.PatchType_PATCH_TYPE_JSON,
	types.MergePatchType:          apiv1.PatchType_PATCH_TYPE_MERGE,
	types.StrategicMergePatchType: apiv1.PatchType_PATCH_TYPE_STRATEGIC_MERGE,
	types.ApplyYAMLPatchType:      apiv1.PatchType_PATCH_TYPE_APPLY,
}

// DeleteOp returns an operation that deletes an object of type T.
func DeleteOp[T AnyObject](namespace, name string, opts DeleteOptions) Operation {
	return deleteOp(key[T](namespace, name), opts)
}

func deleteOp(k *apiv1.ObjectKey, opts DeleteOptions) Operation {
	return Operation{verb: "delete", typ: k.GetType(), namespace: k.GetNamespace(), name: k.GetName(),
		op: &apiv1.Operation{Request: &apiv1.Operation_Delete{Delete: &apiv1.DeleteRequest{
			Key: k, GracePeriodSeconds: opts.GracePeriodSeconds, Uid: string(opts.UID),
			ResourceVersion: opts.ResourceVersion, PropagationPolicy: string(opts.Propagation), DryRun: opts.DryRun}}}}
}

// BindOp returns an operation that binds a pod to a node. It fails with 409 Conflict if the pod is already
// bound, is terminating, or has a different UID.
func BindOp(pod *corev1.Pod, node string) Operation {
	return createSubOp[*corev1.Pod](pod.Namespace, pod.Name, "binding", &corev1.Binding{
		Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID,
		Target: corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node},
	}, nil)
}

// createSubOp returns an operation that posts body to a subresource of an object of type T.
func createSubOp[T AnyObject](namespace, name, subresource string, body AnyObject, opts []WriteOption) Operation {
	o := operation("create "+subresource+" of", body, opts, func(a *anypb.Any, w writeOptions) *apiv1.Operation {
		return &apiv1.Operation{Request: &apiv1.Operation_Create{Create: &apiv1.CreateRequest{
			Object: a, Key: key[T](namespace, name), Subresource: subresource, DryRun: w.dryRun, FieldManager: w.manager}}}
	})
	o.typ, o.namespace, o.name = TypeNameOf[T](), namespace, name
	return o
}

func operation(verb string, obj AnyObject, opts []WriteOption, request func(*anypb.Any, writeOptions) *apiv1.Operation) Operation {
	w := newWriteOptions(opts)
	o := Operation{verb: verb, typ: TypeName(obj), warn: w.warn}
	a, err := encode(obj)
	if err != nil {
		o.err = err
		return o
	}
	o.op, o.namespace, o.name = request(a, w), obj.GetNamespace(), obj.GetName()
	if o.name == "" && obj.GetGenerateName() != "" {
		o.name = obj.GetGenerateName() + "*"
	}
	return o
}

func key[T AnyObject](namespace, name string) *apiv1.ObjectKey {
	return &apiv1.ObjectKey{Type: TypeNameOf[T](), Namespace: namespace, Name: name}
}
