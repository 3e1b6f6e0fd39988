package objects

import (
	"errors"
	"fmt"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

var errModified = errors.New("the object has been modified; please apply your changes to the latest version and try again")

// Kubernetes' messages for a compacted revision.
const (
	listExpired     = "The resourceVersion for the provided list is too old."
	continueExpired = "The provided continue parameter is too old to display a consistent list result. " +
		"You can start a new list without the continue parameter, or use the continue token in this response to " +
		"retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - " +
		"objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list."
)

func errClaimed(c registry.Claim) error {
	return fmt.Errorf("%q is already allocated to another object", c.Value)
}

// Limits of the validation errors in one response. apimachinery joins them in quadratic time, and each may
// quote a large value.
const (
	maxErrors     = 100
	maxErrorBytes = 64 << 10
)

// invalid returns the Invalid error with the first of errs, and the number of the others.
func invalid(k *registry.Kind, name string, errs field.ErrorList) error {
	shown, bytes := 0, 0
	for ; shown < min(len(errs), maxErrors) && bytes < maxErrorBytes; shown++ {
		bytes += len(errs[shown].Error())
	}
	err := apierrors.NewInvalid(k.GVK.GroupKind(), name, errs[:shown])
	if shown < len(errs) {
		err.ErrStatus.Message += fmt.Sprintf(", and %d more errors", len(errs)-shown)
	}
	return err
}

func conflict(t Target, err error) error {
	return apierrors.NewConflict(t.requested().GroupResource(), t.Name, err)
}

// insufficientStorage is the error for a write when no quorum has enough disk space. It is not
// ServiceUnavailable, because every other server would fail too, and this one still serves reads.
func insufficientStorage(err error) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusInsufficientStorage, Reason: "InsufficientStorage", Message: err.Error(),
	}}
}

func notFound(t Target) error {
	return apierrors.NewNotFound(t.requested().GroupResource(), t.Name)
}
