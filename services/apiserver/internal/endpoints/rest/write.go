package rest

import (
	"context"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

func (h *Handler) create(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := objectForm(r, t)
	if err != nil {
		return err
	}
	sent, err := h.readObject(w, r, t, "create", createOptions)
	if err != nil {
		return err
	}
	var o objects.Stored
	ctx := sent.options.context(writing(w, r))
	err = writerOf(w).change(ctx, sent.work, func() error {
		obj, err := sent.decode(w, t)
		if err == nil {
			o, err = h.objects.Create(ctx, t, obj, sent.options.DryRun)
		}
		return err
	})
	if err != nil {
		return err
	}
	if sub, ok := t.Kind.Subresource(t.Subresource); t.Kind.AliasOf != nil || (ok && o.GVK != sub.GVK) {
		return writeStatus(w, r, http.StatusCreated, &metav1.Status{Status: metav1.StatusSuccess, Code: http.StatusCreated})
	}
	return h.writeStored(w, r, f, http.StatusCreated, t, o)
}

func (h *Handler) update(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := objectForm(r, t)
	if err != nil {
		return err
	}
	sent, err := h.readObject(w, r, t, "update", updateOptions)
	if err != nil {
		return err
	}
	ctx := sent.options.context(writing(w, r))
	return h.put(w, r, f, t, sent.work, func() (objects.Stored, bool, error) {
		obj, err := sent.decode(w, t)
		if err != nil {
			return objects.Stored{}, false, err
		}
		return h.objects.Put(ctx, t, obj, sent.options.DryRun)
	})
}

func (h *Handler) patch(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := objectForm(r, t)
	if err != nil {
		return err
	}
	media, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
	kind := types.PatchType(media)
	if !slices.Contains(objects.PatchTypes(t.Kind), kind) {
		return objects.UnsupportedPatch(t.Kind)
	}
	options, err := readPatchOptions(r, kind)
	if err != nil {
		return err
	}
	// A caller without permission must not take memory from others.
	if err := h.objects.Authorize(r.Context(), "patch", t); err != nil {
		return err
	}
	stored := h.objects.StoredSize(r.Context(), "patch", t)
	body, err := readBody(w, r, stored)
	if err != nil {
		return err
	}
	patch := objects.Patch{
		Type: kind, Data: body, Force: ptr.Deref(options.Force, false), Validation: options.Validation,
		Warn: func(text string) { addWarning(w, text) },
	}
	ctx := options.context(writing(w, r))
	return h.put(w, r, f, t, patch.Work()+stored*account.WorkPerByte, func() (objects.Stored, bool, error) {
		return h.objects.Patched(ctx, t, patch, options.DryRun)
	})
}

// put runs a change that may create its object, and writes the object.
func (h *Handler) put(w http.ResponseWriter, r *http.Request, f form, t objects.Target, work int, run func() (objects.Stored, bool, error)) error {
	var result struct {
		object  objects.Stored
		created bool
	}
	err := writerOf(w).change(r.Context(), work, func() (err error) {
		result.object, result.created, err = run()
		return err
	})
	if err != nil {
		return err
	}
	code := http.StatusOK
	if result.created {
		code = http.StatusCreated
	}
	return h.writeStored(w, r, f, code, t, result.object)
}

// sentObject is the encoded object of a create or update.
type sentObject struct {
	media   string
	body    []byte
	options writeOptions
	// work is the charge for decoding and storing the object.
	work int
}

// readObject reads the body of a create or update. It authorizes the verb first, so that callers without
// permission cannot make the server decode anything.
func (h *Handler) readObject(w http.ResponseWriter, r *http.Request, t objects.Target, verb, kind string) (sent sentObject, err error) {
	if err := h.objects.Authorize(r.Context(), verb, t); err != nil {
		return sent, err
	}
	if sent.options, err = readOptions(r, kind); err != nil {
		return sent, err
	}
	if sent.media, err = bodyMedia(r); err != nil {
		return sent, err
	}
	stored := h.objects.StoredSize(r.Context(), verb, t)
	if sent.body, err = readBody(w, r, stored); err != nil {
		return sent, err
	}
	size := len(sent.body)
	if sent.media == typeYAML {
		size = bounded.ExpandedSize(sent.body)
	}
	sent.work = (size + stored) * account.WorkPerByte
	return sent, nil
}

// decode decodes the object, and adds the warnings to the response.
func (s sentObject) decode(w http.ResponseWriter, t objects.Target) (registry.Object, error) {
	obj, gvk := newObject(t)
	warnings, err := decodeAs(s.media, s.body, obj, gvk, s.options.Validation)
	if err != nil {
		obj, warnings, err = decodeOlder(s.media, s.body, t, s.options.Validation, err)
	}
	for _, text := range warnings {
		addWarning(w, text)
	}
	return obj, err
}

func decodeAs(media string, body []byte, into registry.Object, gvk schema.GroupVersionKind, v codec.Validation) ([]string, error) {
	switch media {
	case typeProtobuf:
		return nil, codec.DecodeProtobuf(body, into, gvk)
	case typeYAML:
		return codec.DecodeYAML(body, into, gvk, v)
	}
	return codec.DecodeJSON(body, into, gvk, v)
}

// decodeOlder decodes an object of an older version that the subresource accepts, too. If
// there is none it returns cause, the error of the usual version.
func decodeOlder(media string, body []byte, t objects.Target, v codec.Validation, cause error) (registry.Object, []string, error) {
	if sub, ok := t.Kind.Subresource(t.Subresource); ok {
		for _, older := range sub.Older {
			obj, gvk := newObject(t)
			if warnings, err := decodeAs(media, body, obj, older.WithKind(gvk.Kind), v); err == nil {
				obj.GetObjectKind().SetGroupVersionKind(gvk)
				return obj, warnings, nil
			}
		}
	}
	return nil, nil, cause
}

// newObject returns the empty object that a request's body is read into.
func newObject(t objects.Target) (registry.Object, schema.GroupVersionKind) {
	if sub, ok := t.Kind.Subresource(t.Subresource); ok && sub.NewObject != nil {
		return sub.NewObject(), sub.GVK
	}
	return t.Kind.New(), t.Kind.GVK
}

// writing returns the context of a write, with functions that add warnings to the response and annotations to
// the audit record.
func writing(w http.ResponseWriter, r *http.Request) context.Context {
	client := clientinfo.Info{Name: fieldmanager.NameOf(r.UserAgent()), Command: r.Header.Get(clientinfo.SessionHeader)}
	ctx := objects.WithWarnings(clientinfo.With(r.Context(), client), func(text string) { addWarning(w, text) })
	if t, ok := w.(*responseWriter); ok && t.record != nil {
		ctx = objects.WithAnnotations(ctx, t.annotate)
	}
	return ctx
}
