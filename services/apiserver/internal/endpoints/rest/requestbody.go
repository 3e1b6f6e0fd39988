package rest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// probeSize is how much of a body of unknown length is read before the body is charged as the largest.
const probeSize = 32 << 10 // bytes

// readBody charges the body and a response with the stored object, and reads the body.
func readBody(w http.ResponseWriter, r *http.Request, stored int) ([]byte, error) {
	var body bytes.Buffer
	length := int(min(r.ContentLength, bodyLimit))
	if length < 0 {
		if _, err := body.ReadFrom(io.LimitReader(r.Body, probeSize)); err != nil {
			return nil, bodyError(err)
		}
		length = body.Len()
		if length == probeSize {
			length = bodyLimit
		}
	}
	if err := writerOf(w).chargeRequest(r.Context(), length+stored); err != nil {
		return nil, err
	}
	body.Grow(length + bytes.MinRead - body.Len())
	if _, err := body.ReadFrom(r.Body); err != nil {
		return nil, bodyError(err)
	}
	return body.Bytes(), nil
}

func bodyError(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("read request body: %w", err)
	}
	return apierrors.NewBadRequest("read request body: " + err.Error())
}
