package rest

import (
	"context"
	"net/http"
	"net/url"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

func (h *Handler) get(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := objectForm(r, t)
	if err != nil {
		return err
	}
	if err := writerOf(w).chargeResponse(r.Context(), h.objects.StoredSize(r.Context(), "get", t)); err != nil {
		return err
	}
	o, err := h.objects.Get(reading(r, f), t, r.URL.Query().Get("resourceVersion"))
	if err != nil {
		return err
	}
	return h.writeStored(w, r, f, http.StatusOK, t, o)
}

// reading returns the context for a read in the given format.
func reading(r *http.Request, f form) context.Context {
	if f.as == asPartial || f.as == asList {
		return objects.ForMetadata(r.Context())
	}
	return r.Context()
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := pageForm(r, t)
	if err != nil {
		return err
	}
	o, err := listOptions(r.URL.Query())
	if err != nil {
		return err
	}
	page, err := h.objects.List(reading(r, f), t, o)
	if err != nil {
		return err
	}
	if err := writerOf(w).chargePage(r.Context(), page.Items); err != nil {
		return err
	}
	return h.writePage(writerOf(w), r, f, t, page)
}

func listOptions(q url.Values) (objects.ListOptions, error) {
	o := objects.ListOptions{
		LabelSelector: q.Get("labelSelector"), FieldSelector: q.Get("fieldSelector"), Continue: q.Get("continue"),
		ResourceVersion:      q.Get("resourceVersion"),
		ResourceVersionMatch: metav1.ResourceVersionMatch(q.Get("resourceVersionMatch")),
	}
	limit, err := integer(q, "limit")
	if err != nil {
		return o, err
	}
	if limit != nil {
		o.Limit = *limit
	}
	o.SendInitialEvents = boolean(q, "sendInitialEvents")
	_, err = integer(q, "timeoutSeconds") // A list ignores it, but it must be valid.
	return o, err
}
