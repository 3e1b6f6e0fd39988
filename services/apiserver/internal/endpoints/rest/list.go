package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// writePage streams a list one object at a time, in every format, so that a slow or stalled client holds little more
// than one object.
func (h *Handler) writePage(w *responseWriter, r *http.Request, f form, t objects.Target, page objects.Page) error {
	meta := metav1.ListMeta{Continue: page.Continue, RemainingItemCount: page.Remaining}
	if !t.Kind.ResourceMetrics {
		meta.ResourceVersion = fmt.Sprint(page.Revision)
	}
	out := newBody(w, r, http.StatusOK, f)
	defer out.free()
	l := &listWriter{body: out, response: w, items: page.Items}
	err := h.writeItems(l, t, meta)
	if err == nil {
		err = out.close()
	}
	if err != nil && out.begun {
		h.logger.Debug("list response interrupted", "path", r.URL.Path, "cause", err)
		panic(http.ErrAbortHandler) // The client must not mistake a partial list for a complete one.
	}
	return err
}

// appender appends the encoding of an item.
type appender func(o objects.Stored, to []byte) ([]byte, error)

func (h *Handler) writeItems(l *listWriter, t objects.Target, meta metav1.ListMeta) error {
	f := l.form
	switch {
	case f.media == typeProtobuf && f.as == asList:
		return l.protobuf(f.gvk(asList), meta, objects.Stored.AppendMetadata, func(objects.Stored) (int, bool) { return 0, false })
	case f.media == typeProtobuf:
		return l.protobuf(t.Kind.ListGVK(), meta, objects.Stored.AppendProtobuf, objects.Stored.Sized)
	case f.as == asTable:
		now := time.Now()
		return l.text(emptyTable(f, t, meta, true), "rows", func(o objects.Stored, to []byte) ([]byte, error) {
			row, err := h.newRow(f, t, o, now)
			if err != nil {
				return nil, err
			}
			encoded, err := json.Marshal(row)
			return append(to, encoded...), err
		})
	case f.as == asList:
		return l.text(newEmptyList(f.gvk(asList), meta), "items", func(o objects.Stored, to []byte) ([]byte, error) {
			encoded, err := partialJSON(f, o)
			return append(to, encoded...), err
		})
	case t.Kind.DefinedBy != "":
		return l.text(newEmptyList(t.Kind.ListGVK(), customListMeta{meta.Continue, meta}), "items", objects.Stored.AppendItem)
	}
	return l.text(newEmptyList(t.Kind.ListGVK(), meta), "items", objects.Stored.AppendItem)
}

// customListMeta is the metadata of a list of custom resources, in which Kubernetes sends an empty continue token too.
type customListMeta struct {
	Continue string `json:"continue"`
	metav1.ListMeta
}

// emptyList is a list of any kind without its items.
type emptyList struct {
	metav1.TypeMeta
	Metadata any         `json:"metadata"`
	Items    [0]struct{} `json:"items"`
}

func newEmptyList(gvk schema.GroupVersionKind, metadata any) *emptyList {
	list := &emptyList{Metadata: metadata}
	list.SetGroupVersionKind(gvk)
	return list
}

// listWriter writes the items of a list to a body.
type listWriter struct {
	*body
	response *responseWriter
	items    []objects.Stored
}

func (l *listWriter) charge(o objects.Stored) error {
	return l.response.chargeEncoding(l.r.Context(), l.form, o)
}

// text writes a list as JSON or YAML. The last field of empty, which has the given name, is the list of items.
func (l *listWriter) text(empty any, name string, encode appender) error {
	frame, err := json.Marshal(empty)
	if err != nil {
		return fmt.Errorf("encode list: %w", err)
	}
	if len(l.items) == 0 {
		return l.add(frame)
	}
	if l.form.media == typeYAML {
		return l.yaml(frame, name, encode)
	}
	end := []byte("]}")
	if err := l.add(bytes.TrimSuffix(frame, end)); err != nil {
		return err
	}
	for i, item := range l.items {
		if err := l.charge(item); err != nil {
			return err
		}
		start := len(l.buffer)
		if i > 0 {
			l.buffer = append(l.buffer, ',')
		}
		if l.buffer, err = encode(item, l.buffer); err != nil {
			return err
		}
		if err := l.added(start); err != nil {
			return err
		}
	}
	return l.add(end)
}

// yaml converts each item as a list of one. YAML does not indent a list below its key, so the parts fit together.
func (l *listWriter) yaml(frame []byte, name string, encode appender) error {
	frame, err := yaml.JSONToYAML(frame)
	if err != nil {
		return fmt.Errorf("encode list: %w", err)
	}
	before, after, _ := bytes.Cut(frame, []byte("\n"+name+": []\n"))
	l.buffer = fmt.Appendf(l.buffer, "%s\n%s:\n", before, name)
	for _, item := range l.items {
		if err := l.charge(item); err != nil {
			return err
		}
		start := len(l.buffer)
		if l.buffer, err = encode(item, append(l.buffer, '[')); err != nil {
			return err
		}
		l.buffer = append(l.buffer, ']')
		if err := l.added(start); err != nil {
			return err
		}
	}
	l.buffer = append(l.buffer, after...)
	return nil
}

// maxKeptBytes bounds the items that a protobuf list keeps after it has encoded them to learn their sizes.
const maxKeptBytes = 1 << 20

// protobuf joins encoded objects: in every list, metadata is field 1 and an item is field 2. The envelope begins with the
// total size. sized returns an item's size, or false if only encoding the item gives its size.
func (l *listWriter) protobuf(gvk schema.GroupVersionKind, meta metav1.ListMeta,
	encode func(objects.Stored, []byte) []byte, sized func(objects.Stored) (int, bool),
) error {
	head, err := meta.Marshal()
	if err != nil {
		return fmt.Errorf("encode list: %w", err)
	}
	sizes, total := make([]int, len(l.items)), fieldSize(len(head))
	var kept [][]byte // the first items
	for i, item := range l.items {
		size, known := sized(item)
		if !known {
			if err := l.charge(item); err != nil {
				return err
			}
			l.buffer = encode(item, l.buffer[:0])
			size = len(l.buffer)
		}
		sizes[i] = size
		total += fieldSize(size)
		if !known && len(kept) == i && total <= maxKeptBytes {
			kept = append(kept, bytes.Clone(l.buffer))
		}
	}
	l.buffer = appendEnvelopeStart(l.buffer[:0], gvk, total)
	l.buffer = append(appendFieldStart(l.buffer, 1, len(head)), head...)
	for i, item := range l.items {
		if err := l.charge(item); err != nil {
			return err
		}
		l.buffer = appendFieldStart(l.buffer, 2, sizes[i])
		start := len(l.buffer)
		if i < len(kept) {
			l.buffer = append(l.buffer, kept[i]...)
		} else {
			l.buffer = encode(item, l.buffer)
		}
		if len(l.buffer)-start != sizes[i] {
			return errors.New("encode list: an object's encoded size differs from its reported size")
		}
		if err := l.added(start); err != nil {
			return err
		}
	}
	l.buffer = append(l.buffer, envelopeEnd...)
	return nil
}
