package txn

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/sdk"
)

// Ignore returns nil for an expected error.
func Ignore(err error, expected func(error) bool) error {
	if err != nil && expected(err) {
		return nil
	}
	return err
}

// Conflict is the reason for the rejection of a write whose precondition has failed.
type Conflict struct{ error }

// Reason returns the server's reason for a rejection. It is a Conflict for a failed precondition.
func Reason(err error) error {
	reason := errors.New(sdk.Reason(err))
	if apierrors.IsConflict(err) {
		return Conflict{reason}
	}
	return reason
}

// Unchanged is the error for problems that were found before the first write. It is nil if there are none.
func Unchanged(problems ...error) error {
	if err := errors.Join(problems...); err != nil {
		return advice.Unchanged(err)
	}
	return nil
}
