package codec

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/bounded"
)

// CheckJSON returns an API error if data, an object of into's type or a patch for one, is too expensive to
// decode and validate. It leaves syntax errors to the decoder.
func CheckJSON(data []byte, into any) error { return apiError(bounded.CheckJSON(data, into)) }

// CheckJSONChange is CheckJSON for a changed object. It accepts what the object already had.
func CheckJSONChange(before, after []byte, into any) error {
	return apiError(bounded.CheckJSONChange(before, after, into))
}

// CheckRequest returns an API error if an object is too expensive to decode and validate.
func CheckRequest(object bounded.Encoded) error { return apiError(object.CheckRequest()) }

// CheckStored returns an API error if an object is too expensive to store in place of previous, which may be nil.
func CheckStored(object bounded.Encoded, previous []byte) error {
	return apiError(object.CheckStored(previous))
}

// CheckProtobuf is CheckJSON for the protobuf encoding.
func CheckProtobuf(data []byte, into any) error { return apiError(bounded.CheckProtobuf(data, into)) }

// CountItems returns the number of an encoded object's list items, for a caller that decodes many objects at once. It
// does not replace CheckProtobuf, because it omits the limit on long lists of objects.
func CountItems(data []byte, into any) (int, error) {
	items, err := bounded.CountItems(data, into)
	return items, apiError(err)
}

// apiError converts an error of the bounded package.
func apiError(err error) error {
	if err == nil {
		return nil
	}
	limit, exceeded := errors.AsType[*bounded.LimitError](err)
	if exceeded && !limit.OutOfRange {
		return apierrors.NewRequestEntityTooLargeError(err.Error())
	}
	return apierrors.NewBadRequest(err.Error())
}
