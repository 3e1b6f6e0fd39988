package rest

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/features/custommetrics"
)

// servesMetrics reports whether this server serves a version of the custom or external metrics API itself. An
// APIService for any version replaces the whole group. Otherwise clients would prefer the built-in v1beta2 to
// an adapter's v1beta1.
func (h *Handler) servesMetrics(gv schema.GroupVersion) bool {
	return h.customMetrics != nil && slices.Contains(custommetrics.Versions(), gv) &&
		!slices.ContainsFunc(h.aggregation.APIs(), func(api *aggregation.API) bool { return api.Version().Group == gv.Group })
}

// getMetric serves a custom or external metric.
func (h *Handler) getMetric(w *responseWriter, r *http.Request, to route) error {
	w.Header().Set(custommetric.BuiltInHeader, "true")
	if err := h.authorize(r, requestOf(r, to)); err != nil {
		return err
	}
	if r.Method != http.MethodGet || to.watch || isWatch(r) {
		return apierrors.NewGenericServerResponse(http.StatusMethodNotAllowed, strings.ToLower(r.Method), schema.GroupResource{}, "", "", 0, false)
	}
	timeout, err := timeoutOf(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	partial := r.Header.Get(custommetric.PartialHeader) != ""
	body, missing, err := h.customMetrics.Get(ctx, custommetrics.Request{
		Version: to.gv, Namespace: to.namespace, Resource: to.resource, Name: to.name, Subresource: to.sub, Parameters: r.URL.Query(), Partial: partial,
	})
	if err != nil {
		return err
	}
	if missing != "" {
		if !partial { // Other clients would take the sum for the whole.
			return apierrors.NewServiceUnavailable(missing)
		}
		w.Header().Set(custommetric.PartialHeader, strconv.QuoteToASCII(missing))
	}
	return writeJSON(w, http.StatusOK, body)
}
