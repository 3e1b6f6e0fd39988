package rest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/clientinfo"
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
	obj, options, err := h.readObject(w, r, t, "create", createOptions)
	if err != nil {
		return err
	}
	o, err := h.objects.Create(options.context(writing(w, r)), t, obj, options.DryRun)
	if err != nil {
		return err
	}
	if sub, ok := t.Kind.Subresource(t.Subresource); t.Kind.AliasOf != nil || ok && o.GVK != sub.GVK {
		return writeStatus(w, r, http.StatusCreated, &metav1.Status{Status: metav1.StatusSuccess, Code: http.StatusCreated})
	}
	return h.writeStored(w, r, f, http.StatusCreated, t, o)
}

func (h *Handler) update(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := objectForm(r, t)
	if err != nil {
		return err
	}
	obj, options, err := h.readObject(w, r, t, "update", updateOptions)
	if err != nil {
		return err
	}
	o, created, err := h.objects.Put(options.context(writing(w, r)), t, obj, options.DryRun)
	if err != nil {
		return err
	}
	code := http.StatusOK
	if created {
		code = http.StatusCreated
	}
	return h.writeStored(w, r, f, code, t, o)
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
	body, err := readBody(r)
	if err != nil {
		return err
	}
	o, created, err := h.objects.Patched(options.context(writing(w, r)), t, objects.Patch{
		Type: kind, Data: body, Force: ptr.Deref(options.Force, false), Validation: options.Validation,
		Warn: func(text string) { addWarning(w, text) },
	}, options.DryRun)
	if err != nil {
		return err
	}
	code := http.StatusOK
	if created {
		code = http.StatusCreated
	}
	return h.writeStored(w, r, f, code, t, o)
}

func readBody(r *http.Request) ([]byte, error) {
	// The limit keeps a client from reserving memory for a body that it never sends.
	body := bytes.NewBuffer(make([]byte, 0, min(max(r.ContentLength, 0), writeSize)+bytes.MinRead))
	_, err := body.ReadFrom(r.Body)
	var large *http.MaxBytesError
	switch {
	case err == nil:
		return body.Bytes(), nil
	case errors.As(err, &large), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return nil, fmt.Errorf("read request body: %w", err)
	}
	return nil, apierrors.NewBadRequest("read request body: " + err.Error())
}

// readObject reads the object of a create or update. It authorizes the verb first, so that callers without
// permission cannot make the server decode anything.
func (h *Handler) readObject(w http.ResponseWriter, r *http.Request, t objects.Target, verb, kind string) (registry.Object, writeOptions, error) {
	if err := h.objects.Authorize(r.Context(), verb, t); err != nil {
		return nil, writeOptions{}, err
	}
	options, err := readOptions(r, kind)
	if err != nil {
		return nil, options, err
	}
	media, err := bodyMedia(r)
	if err != nil {
		return nil, options, err
	}
	body, err := readBody(r)
	if err != nil {
		return nil, options, err
	}
	obj, gvk := newObject(t)
	warnings, err := decodeAs(media, body, obj, gvk, options.Validation)
	if err != nil {
		obj, warnings, err = decodeOlder(media, body, t, options.Validation, err)
	}
	for _, text := range warnings {
		addWarning(w, text)
	}
	return obj, options, err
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
		ctx = objects.WithAnnotations(ctx, t.record.entry.Annotate)
	}
	return ctx
}
