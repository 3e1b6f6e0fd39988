package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// writeList streams a list one object at a time, so that a slow or stalled client holds only a few hundred
// kilobytes.
func (h *Handler) writeList(w http.ResponseWriter, r *http.Request, f form, t objects.Target, items []objects.Stored, meta metav1.ListMeta) error {
	out := newBody(w, r, http.StatusOK, f)
	defer out.free()
	var err error
	if f.media == typeProtobuf {
		err = protobufList(out, t, items, meta)
	} else {
		err = jsonList(out, t, items, meta)
	}
	if err == nil {
		err = out.close()
	}
	if err != nil && out.begun {
		h.logger.Debug("list response interrupted", "path", r.URL.Path, "cause", err)
		panic(http.ErrAbortHandler) // The client must not mistake a partial list for a complete one.
	}
	return err
}

// customListMeta is the metadata of a list of custom resources, in which Kubernetes sends an empty continue token too.
type customListMeta struct {
	Continue string `json:"continue"`
	metav1.ListMeta
}

func jsonList(out *body, t objects.Target, items []objects.Stored, meta metav1.ListMeta) error {
	var metadata any = meta
	if t.Kind.DefinedBy != "" {
		metadata = customListMeta{meta.Continue, meta}
	}
	head, err := json.Marshal(metadata)
	if err != nil {
		return fmt.Errorf("encode list: %w", err)
	}
	apiVersion, kind := listGVK(t).ToAPIVersionAndKind()
	out.buffer = fmt.Appendf(out.buffer, `{"kind":%q,"apiVersion":%q,"metadata":%s,"items":[`, kind, apiVersion, head)
	for i, item := range items {
		if i > 0 {
			out.buffer = append(out.buffer, ',')
		}
		if out.buffer, err = item.AppendItem(out.buffer); err != nil {
			return err
		}
		if err := out.next(); err != nil {
			return err
		}
	}
	out.buffer = append(out.buffer, "]}"...)
	return nil
}

// protobufList joins encoded objects: in every list metadata is field 1 and an
// item is field 2.
func protobufList(out *body, t objects.Target, items []objects.Stored, meta metav1.ListMeta) error {
	head, err := meta.Marshal()
	if err != nil {
		return fmt.Errorf("encode list: %w", err)
	}
	sizes, total := make([]int, len(items)), fieldSize(len(head))
	converted := make([][]byte, 0) // of items whose size is not known before
	for i, item := range items {
		size, ok := item.Sized()
		if !ok {
			converted = append(converted, item.Protobuf())
			size = len(converted[i])
		}
		sizes[i] = size
		total += fieldSize(size)
	}
	out.buffer = appendEnvelopeStart(out.buffer, listGVK(t), total)
	out.buffer = append(appendFieldStart(out.buffer, 1, len(head)), head...)
	for i, item := range items {
		out.buffer = appendFieldStart(out.buffer, 2, sizes[i])
		if before := len(out.buffer); len(converted) > 0 {
			out.buffer = append(out.buffer, converted[i]...)
		} else if out.buffer = item.AppendProtobuf(out.buffer); len(out.buffer)-before != sizes[i] {
			return errors.New("encode list: an object's encoded size differs from its reported size")
		}
		if err := out.next(); err != nil {
			return err
		}
	}
	out.buffer = append(out.buffer, envelopeEnd...)
	return nil
}
