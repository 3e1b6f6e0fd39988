// Package prune deletes the objects that a deployment no longer has, and keeps those that a pod or a rollback needs.
// It also decides which deletions could destroy data, and therefore need a confirmation.
package prune

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/sdk"
)

// References returns the JSON of the fields in which an object can name a Secret, a ConfigMap or an image.
func References(o metav1.Object) string {
	var fields any
	switch o := o.(type) {
	case *corev1.Pod:
		fields = o.Spec
	case *appsv1.ControllerRevision:
		return string(o.Data.Raw)
	case *networkingv1.Ingress:
		fields = []any{o.Annotations, o.Spec}
	case *corev1.ServiceAccount:
		fields = map[string]any{"imagePullSecrets": o.ImagePullSecrets}
	case *unstructured.Unstructured:
		fields = o.Object["spec"]
	default:
		fields = Object{Object: o}.Template()
	}
	text, _ := json.Marshal(fields) // API types can always be encoded.
	return string(text)
}

// DeleteOp deletes an object, and fails with a conflict if another object has taken its name.
func DeleteOp(o sdk.Object, options sdk.DeleteOptions) sdk.Operation {
	options.UID = o.GetUID()
	return sdk.MetadataOf(nil, sdk.TypeName(o)).DeleteOp(o.GetNamespace(), o.GetName(), options)
}

// Delete deletes objects, except those that are gone or have been replaced.
func Delete(ctx context.Context, api *sdk.Client, objects []sdk.Object) error {
	var ops []sdk.Operation
	for _, o := range objects {
		ops = append(ops, DeleteOp(o, sdk.DeleteOptions{}))
	}
	for i, err := range api.TransactEach(ctx, ops...) {
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			kind := strings.ToLower(reflect.TypeOf(objects[i]).Elem().Name())
			return fmt.Errorf("delete %s/%s: %s", kind, objects[i].GetName(), sdk.Reason(err))
		}
	}
	return nil
}
