package codec

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/bounded"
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

// Apply returns the patched document. The error for a patch that is too expensive is an API error.
func (p JSONPatch) Apply(document []byte) (patched []byte, err error) {
	// The library decodes and encodes a value once for each level that it opens, and recurses without a limit.
	if p.maxDepth() > bounded.MaxNesting/p.maxSize(document) {
		return nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
			"the JSON patch is nested too deeply: its depth, times the object's size, exceeds %d MiB; split it into smaller patches", bounded.MaxNesting>>20))
	}
	if shifts := p.shifts(); shifts > 0 && p.maxItems(document) > maxShiftedItems/shifts {
		return nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("the JSON patch's %d insertions and removals, times the object's values, "+
			"exceed %d; split it into smaller patches, or replace the list", shifts, maxShiftedItems))
	}
	defer RecoverJSONPatch(&err)
	return jsonpatch.Patch(p).Apply(document)
}

// RecoverJSONPatch turns a panic of the patch library into an error. Defer it directly. The library changes only its own
// copy of the document.
func RecoverJSONPatch(err *error) {
	if recover() != nil {
		*err = errors.New("an operation has no value, adds a field to null, or tests a list that contains null")
	}
}

// maxShiftedItems bounds the list items that a patch copies. The library copies a list for each insertion and removal.
const maxShiftedItems = 200_000_000

// shifts counts the insertions and removals that can be in a list.
func (p JSONPatch) shifts() int {
	count := 0
	for _, op := range p {
		if op.Kind() == "replace" || op.Kind() == "test" {
			continue
		}
		// Apply reports invalid fields.
		path, _ := op.Path()
		from, _ := op.From()
		if endsInIndex(path) || endsInIndex(from) {
			count++
		}
	}
	return count
}

func endsInIndex(path string) bool {
	last := path[strings.LastIndex(path, "/")+1:]
	_, err := strconv.Atoi(last)
	return err == nil
}

// maxItems bounds the length of any list between two operations. A copy adds one item at most.
func (p JSONPatch) maxItems(document []byte) int {
	comma := []byte(",")
	count := len(p) + bytes.Count(document, comma)
	for _, op := range p {
		if value := op["value"]; value != nil {
			count += bytes.Count(*value, comma)
		}
	}
	return count
}

// maxSize bounds the size of the document between two operations. It is at least 1.
func (p JSONPatch) maxSize(document []byte) int {
	size, copied := 1+len(document), 0
	for _, op := range p {
		for _, field := range op {
			if field != nil {
				size += len(*field)
			}
		}
		if op.Kind() == "copy" {
			copied = min(size+2*copied, maxCopyBytes)
		}
	}
	return size + copied
}

// maxDepth bounds the levels that the operations open. A move keeps the open levels of its value, so moves add up.
func (p JSONPatch) maxDepth() int {
	opened, lowered := 0, 0
	for _, op := range p {
		// Apply reports invalid fields.
		path, _ := op.Path()
		from, _ := op.From()
		target, source := strings.Count(path, "/"), strings.Count(from, "/")
		switch op.Kind() {
		case "move":
			lowered += max(target-source, 0)
		case "test":
			value, _ := op.ValueInterface()
			target += depthOf(value)
		}
		opened = max(opened, target, source)
	}
	return opened + lowered
}

// depthOf returns the number of nested lists and maps in a decoded value.
func depthOf(value any) (depth int) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			depth = max(depth, 1+depthOf(item))
		}
	case map[string]any:
		for _, item := range value {
			depth = max(depth, 1+depthOf(item))
		}
	}
	return depth
}

// ErrBadMergePatch is the error of MergePatch for an invalid patch.
var ErrBadMergePatch = jsonpatch.ErrBadJSONPatch

// MergePatch applies a merge patch (RFC 7396) to a document.
func MergePatch(document, patch []byte) ([]byte, error) { return jsonpatch.MergePatch(document, patch) }
