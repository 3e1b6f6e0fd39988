package rest

import (
	"encoding/json"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

var statusGVK = schema.GroupVersionKind{Version: "v1", Kind: "Status"}

// writeStored writes one object.
func (h *Handler) writeStored(w http.ResponseWriter, r *http.Request, f form, code int, t objects.Target, o objects.Stored) error {
	if err := writerOf(w).chargeEncoding(r.Context(), f, o); err != nil {
		return err
	}
	out := newBody(w, r, code, f)
	defer out.free()
	var err error
	if out.buffer, err = h.appendObject(out.buffer, f, t, o); err != nil {
		return err
	}
	if err := out.added(0); err != nil {
		return err
	}
	return out.close()
}

// appendObject appends one object in the negotiated format. YAML conversion and indentation happen later.
func (h *Handler) appendObject(to []byte, f form, t objects.Target, o objects.Stored) ([]byte, error) {
	if f.media == typeProtobuf && f.as != asTable && f.as != asPartial {
		return appendStoredEnvelope(to, o), nil
	}
	encoded, err := h.render(f, t, o)
	return append(to, encoded...), err
}

// render encodes an object as a table, as metadata or as JSON.
func (h *Handler) render(f form, t objects.Target, o objects.Stored) ([]byte, error) {
	switch f.as {
	case asTable:
		table, err := h.newTable(f, t, o, true)
		if err != nil {
			return nil, err
		}
		return json.Marshal(table)
	case asPartial:
		return renderPartial(f, o)
	}
	return h.objects.JSON(o)
}

func partialOf(f form, o objects.Stored) (*metav1.PartialObjectMetadata, error) {
	meta, err := o.Meta()
	if err != nil {
		return nil, err
	}
	out := &metav1.PartialObjectMetadata{ObjectMeta: *meta}
	out.SetGroupVersionKind(f.gvk(asPartial))
	return out, nil
}

func renderPartial(f form, o objects.Stored) ([]byte, error) {
	partial, err := partialOf(f, o)
	if err != nil {
		return nil, err
	}
	return marshal(f, partial, partial.GroupVersionKind())
}

// marshaler is a type that has both encodings.
type marshaler interface{ Marshal() ([]byte, error) }

func marshal(f form, obj marshaler, gvk schema.GroupVersionKind) ([]byte, error) {
	if f.media != typeProtobuf {
		return json.Marshal(obj)
	}
	raw, err := obj.Marshal()
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", gvk.Kind, err)
	}
	return appendEnvelope(nil, gvk, raw), nil
}

// writeStatus writes a Status in the negotiated format.
func writeStatus(w http.ResponseWriter, r *http.Request, code int, status *metav1.Status) error {
	f, err := negotiate(r, false)
	if err != nil {
		f.media = typeJSON
	}
	status.TypeMeta = metav1.TypeMeta{Kind: statusGVK.Kind, APIVersion: statusGVK.Version}
	body, err := marshal(f, status, statusGVK)
	if err != nil {
		return err
	}
	return write(w, r, code, f, body)
}

func writeJSON(w http.ResponseWriter, code int, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(code)
	_, err = w.Write(append(body, '\n'))
	return err
}

// write sends the body, as YAML, indented or compressed if the client requested that.
func write(w http.ResponseWriter, r *http.Request, code int, f form, body []byte) error {
	out := newBody(w, r, code, f)
	defer out.free()
	if err := out.add(body); err != nil {
		return err
	}
	return out.close()
}
