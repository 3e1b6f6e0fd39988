package sdk_test

import (
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
)

func TestIsNotServed(t *testing.T) {
	typed := apierrors.NewBadRequest("any wording")
	typed.ErrStatus.Details = &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: "TypeNotServed"}}}
	other := apierrors.NewBadRequest("key.name is empty")
	for err, want := range map[error]bool{typed: true, other: false, nil: false} {
		if got := sdk.IsNotServed(err); got != want {
			t.Errorf("%v: got %t", err, got)
		}
	}
}
