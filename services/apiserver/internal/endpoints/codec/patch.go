package codec

import (
	"errors"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
)

// maxCopyBytes limits how much a patch's copy operations may add to an object, as in Kubernetes. Each copy
// can double the object's size.
const maxCopyBytes = 3 << 20

// The library takes this limit only as a global variable, and has no default.
func init() { jsonpatch.AccumulatedCopySizeLimit = maxCopyBytes }

// JSONPatch is a JSON patch (RFC 6902).
type JSONPatch jsonpatch.Patch

// DecodeJSONPatch reads a JSON patch.
func DecodeJSONPatch(data []byte) (JSONPatch, error) {
	patch, err := jsonpatch.DecodePatch(data)
	return JSONPatch(patch), err
}

// Apply returns the patched document.
func (p JSONPatch) Apply(document []byte) (patched []byte, err error) {
	defer func() {
		// The library panics for these operations. It changes only its own copy of the document.
		if recover() != nil {
			err = errors.New("an operation has no value, adds a field to null, or tests a list that contains null")
		}
	}()
	return jsonpatch.Patch(p).Apply(document)
}

// ErrBadMergePatch is the error of MergePatch for an invalid patch.
var ErrBadMergePatch = jsonpatch.ErrBadJSONPatch

// MergePatch applies a merge patch (RFC 7396) to a document.
func MergePatch(document, patch []byte) ([]byte, error) { return jsonpatch.MergePatch(document, patch) }
