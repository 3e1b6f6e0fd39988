package imageregistry

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// registryError is an error in the format of the distribution specification.
type registryError struct {
	status  int
	code    string // from the specification, if it has one
	message string
	allowed []string // the Allow header of a 405 response
}

// Error implements error.
func (r *registryError) Error() string { return r.message }

func newError(status int, code, format string, args ...any) *registryError {
	return &registryError{status: status, code: code, message: fmt.Sprintf(format, args...)}
}

// toRegistryError maps an error to a response. The specification has no codes for server errors, so it uses
// UNAVAILABLE and UNKNOWN, like other registries.
func toRegistryError(err error) *registryError {
	var known *registryError
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, errNotFound):
		return newError(http.StatusNotFound, "BLOB_UNKNOWN", "%v", err)
	case errors.Is(err, replica.ErrDiskFull), durable.IsDiskFull(err):
		return newError(http.StatusInsufficientStorage, "UNAVAILABLE", "%v", err)
	case errors.Is(err, errUnavailable), errors.Is(err, errChanged):
		return newError(http.StatusServiceUnavailable, "UNAVAILABLE", "%v", err)
	case errors.Is(err, errSender):
		return newError(http.StatusBadRequest, "BLOB_UPLOAD_INVALID", "%v", err)
	}
	return newError(http.StatusInternalServerError, "UNKNOWN", "%v", err)
}

// write sends the specification's error document.
func (r *registryError) write(w http.ResponseWriter) {
	type detail struct {
		Code    string `json:"code"`
		Message string `json:"message"`
	}
	body, _ := json.Marshal(map[string][]detail{"errors": {{r.code, r.message}}})
	w.Header().Set("Content-Type", "application/json")
	if len(r.allowed) > 0 {
		w.Header().Set("Allow", strings.Join(r.allowed, ", "))
	}
	w.WriteHeader(r.status)
	_, _ = w.Write(append(body, '\n'))
}
