package webhook

import (
	"errors"
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admission/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"
	k8s "k8s.io/apiserver/pkg/admission"
	"k8s.io/utils/ptr"
	kjson "sigs.k8s.io/json"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// seen is a request with its objects in a version of their kind.
type seen struct {
	kind *registry.Kind
	*k8s.VersionedAttributes
}

// newReview builds the AdmissionReview for a request. v1 and v1beta1 have the same fields.
func newReview(r *admission.Request, as *seen, versions []string) *admissionv1.AdmissionReview {
	version := versions[slices.IndexFunc(versions, func(v string) bool { return v == "v1" || v == "v1beta1" })]
	attributes := r.Attributes()
	kind, resource := metav1.GroupVersionKind(attributes.GetKind()), metav1.GroupVersionResource(attributes.GetResource())
	info := attributes.GetUserInfo()
	user := authenticationv1.UserInfo{Username: info.GetName(), UID: info.GetUID(), Groups: info.GetGroups(), Extra: map[string]authenticationv1.ExtraValue{}}
	for key, values := range info.GetExtra() {
		user.Extra[key] = values
	}
	return &admissionv1.AdmissionReview{
		APIVersion: admissionv1.GroupName + "/" + version, Kind: "AdmissionReview",
		Request: &admissionv1.AdmissionRequest{
			UID:         uuid.NewUUID(),
			Kind:        metav1.GroupVersionKind(as.VersionedKind),
			Resource:    metav1.GroupVersionResource(as.kind.GVR()),
			SubResource: r.Subresource,
			RequestKind: &kind, RequestResource: &resource, RequestSubResource: r.Subresource,
			Name: attributes.GetName(), Namespace: attributes.GetNamespace(), Operation: admissionv1.Operation(r.Operation),
			UserInfo: user, DryRun: &r.DryRun,
			Object:    runtime.RawExtension{Object: as.VersionedObject.Object()},
			OldObject: runtime.RawExtension{Object: as.VersionedOldObject.Object()},
			Options:   runtime.RawExtension{Object: r.Options},
		},
	}
}

// readReview decodes a webhook's response, and checks that it matches the review that was sent.
func readReview(body []byte, sent *admissionv1.AdmissionReview, mutating bool) (*admissionv1.AdmissionResponse, error) {
	review := &admissionv1.AdmissionReview{}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(body, review); err != nil {
		return nil, fmt.Errorf("decode AdmissionReview: %w", err)
	}
	got := review.Response
	if got == nil {
		return nil, errors.New("webhook response was absent")
	}
	if sent.APIVersion == "admission.k8s.io/v1beta1" { // v1beta1 responses are not validated.
		got.PatchType = ptr.To(admissionv1.PatchTypeJSONPatch)
		return got, nil
	}
	if got.UID != sent.Request.UID {
		return nil, fmt.Errorf("expected response.uid=%q, got %q", sent.Request.UID, got.UID)
	}
	if review.TypeMeta != sent.TypeMeta {
		return nil, fmt.Errorf("expected webhook response of %s, got %s", sent.GroupVersionKind(), review.GroupVersionKind())
	}
	switch {
	case !mutating && len(got.Patch) > 0:
		return nil, errors.New("validating webhook may not return response.patch")
	case !mutating && got.PatchType != nil:
		return nil, errors.New("validating webhook may not return response.patchType")
	case len(got.Patch) > 0 && got.PatchType == nil:
		return nil, errors.New("webhook returned response.patch but not response.patchType")
	case len(got.Patch) == 0 && got.PatchType != nil:
		return nil, errors.New("webhook returned response.patchType but not response.patch")
	}
	return got, nil
}

// readPatch returns the patch of a response that allows the request.
func readPatch(got *admissionv1.AdmissionResponse) (codec.JSONPatch, error) {
	if len(got.Patch) == 0 || !got.Allowed {
		return nil, nil
	}
	if *got.PatchType != admissionv1.PatchTypeJSONPatch {
		return nil, fmt.Errorf("unsupported patch type %q", *got.PatchType)
	}
	operations, err := codec.DecodeJSONPatch(got.Patch)
	if err != nil {
		return nil, fmt.Errorf("received undecodable patch in webhook response: %w", err)
	}
	return operations, nil
}
