package objects

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxJSONPatchOperations limits a JSON patch.
const maxJSONPatchOperations = 10000

// patchTypes are the supported patch types.
var patchTypes = []types.PatchType{types.JSONPatchType, types.MergePatchType, types.StrategicMergePatchType, types.ApplyYAMLPatchType}

// PatchTypes returns the patch types that the kind accepts. Strategic merge patches need a Go type.
func PatchTypes(k *registry.Kind) []types.PatchType {
	if k.Schema == nil {
		return patchTypes
	}
	return slices.DeleteFunc(slices.Clone(patchTypes), func(t types.PatchType) bool { return t == types.StrategicMergePatchType })
}

// Patch is a patch or a server-side apply configuration.
type Patch struct {
	Type types.PatchType
	Data []byte
	// Force makes server-side apply take over conflicting fields.
	Force bool
	// Validation says how unknown and duplicate fields are handled.
	Validation codec.Validation
	// Warn receives warnings; nil drops them.
	Warn func(text string)
}

// Work returns the charge for applying the patch to a small object. Aliases and copies make a patch larger than its text.
func (p Patch) Work() int {
	switch {
	case p.Type == types.ApplyYAMLPatchType:
		return bounded.ExpandedSize(p.Data) * account.WorkPerByte
	case p.Type == types.JSONPatchType && (bytes.Contains(p.Data, []byte(`"copy"`)) || bytes.Contains(p.Data, []byte(`\u`))):
		return account.MaxWork
	}
	return len(p.Data) * account.WorkPerByte
}

// Patch changes part of an object. It retries after a concurrent write, unless the patch sets a
// resourceVersion.
func (s *Service) Patch(ctx context.Context, t Target, patch Patch, dryRun bool) (Stored, error) {
	stored, _, err := s.Patched(ctx, t, patch, dryRun)
	return stored, err
}

func (s *Service) patchStep(ctx context.Context, t Target, patch Patch) (step, error) {
	if err := s.authorize(ctx, "patch", t, nil); err != nil {
		return nil, err
	}
	if !slices.Contains(PatchTypes(t.Kind), patch.Type) {
		return nil, UnsupportedPatch(t.Kind)
	}
	if err := checkRequestSize(patch.Data); err != nil {
		return nil, err
	}
	if patch.Warn == nil {
		patch.Warn = func(string) {}
	}
	patch.Warn = (&warnings{emit: patch.Warn}).warn
	ctx = withMemory(ctx)
	if patch.Type == types.ApplyYAMLPatchType {
		return s.applyStep(ctx, t, patch)
	}
	if err := codec.CheckJSON(patch.Data, t.NewObject()); err != nil {
		return nil, err
	}
	return seenAs(ctx, t.Kind, func(p *plan) (Outcome, error) {
		return s.planUpdate(ctx, p, t.stored(), change{verb: "patch", seen: t.Kind, make: t.asSeen(func(old registry.Object) (registry.Object, error) {
			obj, err := patch.apply(old)
			if err != nil {
				return nil, err
			}
			_, err = matchURL(Target{Kind: t.Kind, Namespace: t.Namespace, Name: t.Name}, obj)
			return obj, err
		})})
	}), nil
}

// apply returns the patched object and does not modify old.
func (p Patch) apply(old registry.Object) (registry.Object, error) {
	obj := registry.Empty(old)
	merge := p.mergeJSON
	if p.Type == types.StrategicMergePatchType {
		merge = p.mergeStrategic
	}
	shown, found, err := merge(old, obj)
	if err != nil {
		return nil, err
	}
	warnings, err := p.Validation.Enforce(found)
	if err != nil {
		return nil, invalidPatchError(shown, err)
	}
	for _, text := range warnings {
		p.Warn(text)
	}
	if err := keepType(old, obj); err != nil {
		return nil, err
	}
	return obj, nil
}

// keepType rejects a patch that changes the kind or the API version. As in Kubernetes, a built-in object may omit them.
func keepType(old, patched registry.Object) error {
	want, got := old.GetObjectKind().GroupVersionKind(), patched.GetObjectKind().GroupVersionKind()
	if _, isCustom := patched.(registry.Unstructured); !isCustom {
		got.Kind = cmp.Or(got.Kind, want.Kind)
		if got.GroupVersion().Empty() {
			got = want.GroupVersion().WithKind(got.Kind)
		}
	}
	if got != want {
		return apierrors.NewBadRequest(fmt.Sprintf("the patch changes the object's type from %s to %s", want, got))
	}
	patched.GetObjectKind().SetGroupVersionKind(want)
	return nil
}

// invalidPatchError is the error for an invalid patch result. Kubernetes quotes the patch if it is strategic,
// and otherwise the result.
func invalidPatchError(shown string, err error) error {
	return apierrors.NewInvalid(schema.GroupKind{}, "", field.ErrorList{field.Invalid(field.NewPath("patch"), shown, err.Error())})
}

// mergeJSON applies a JSON patch or a merge patch and decodes the result into obj. It returns the result, and
// errors for unknown and duplicate fields.
func (p Patch) mergeJSON(old, obj registry.Object) (string, []error, error) {
	before, err := json.Marshal(old)
	if err != nil {
		return "", nil, fmt.Errorf("encode %q to patch it: %w", old.GetName(), err)
	}
	apply := p.applyMergePatch
	if p.Type == types.JSONPatchType {
		apply = p.applyJSONPatch
	}
	after, found, err := apply(before)
	if err == nil && p.Type == types.JSONPatchType { // Only the result shows where its values go.
		err = codec.CheckJSONChange(before, after, obj)
	}
	if err != nil {
		return "", nil, err
	}
	more, err := p.Validation.Read(after, obj)
	if err != nil {
		return "", nil, invalidPatchError(string(after), err)
	}
	return string(after), append(found, more...), nil
}

// UnsupportedPatch returns the error for an unsupported patch type.
func UnsupportedPatch(k *registry.Kind) error {
	var names []string
	for _, name := range PatchTypes(k) {
		names = append(names, string(name))
	}
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusUnsupportedMediaType, Reason: metav1.StatusReasonUnsupportedMediaType,
		Message: "the body of the request was in an unknown format - accepted media types include: " + strings.Join(names, ", "),
	}}
}

// operation is one JSON patch operation, for field validation.
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	From  string `json:"from"`
	Value any    `json:"value"`
}

func (p Patch) applyJSONPatch(before []byte) (after []byte, found []error, err error) {
	if p.Validation != codec.Ignore {
		var fields []operation
		if found, err = p.Validation.Read(p.Data, &fields); err != nil {
			return nil, nil, undecodable(err)
		}
		for i := range found {
			found[i] = fmt.Errorf("json patch %w", found[i])
		}
	}
	operations, err := codec.DecodeJSONPatch(p.Data)
	if err != nil {
		return nil, nil, apierrors.NewBadRequest(err.Error())
	}
	if len(operations) > maxJSONPatchOperations {
		return nil, nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
			"The allowed maximum operations in a JSON patch is %d, got %d", maxJSONPatchOperations, len(operations)))
	}
	after, err = operations.Apply(before)
	switch {
	case apierrors.IsRequestEntityTooLargeError(err):
		return nil, nil, err
	case err != nil:
		return nil, nil, unprocessable(err)
	}
	return after, found, nil
}

func (p Patch) applyMergePatch(before []byte) (after []byte, found []error, err error) {
	if p.Validation != codec.Ignore {
		if found, err = p.Validation.Read(p.Data, &map[string]any{}); err != nil {
			return nil, nil, undecodable(err)
		}
	}
	after, err = codec.MergePatch(before, p.Data)
	switch {
	case errors.Is(err, codec.ErrBadMergePatch):
		return nil, nil, apierrors.NewBadRequest(err.Error())
	case err != nil:
		return nil, nil, unknownError(err)
	}
	return after, found, nil
}

func undecodable(err error) error {
	return apierrors.NewBadRequest(fmt.Sprintf("error decoding patch: %v", err))
}

func unprocessable(err error) error {
	return apierrors.NewGenericServerResponse(http.StatusUnprocessableEntity, "", schema.GroupResource{}, "", err.Error(), 0, false)
}

// unknownError wraps an error that has no API reason as Kubernetes does: its text, with code 500.
func unknownError(err error) error {
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		return err
	}
	if admission.IsExternalCall(err) {
		return err // An external call is pending.
	}
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusInternalServerError, Reason: metav1.StatusReasonUnknown, Message: err.Error(),
	}}
}
