package rest

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
)

// Extension serves read-only API groups in this process, in place of an aggregated API server. It is called from
// many goroutines.
type Extension interface {
	// Versions returns the group versions that the extension serves now. Every request calls it.
	Versions() []schema.GroupVersion
	// Resources returns the discovery entries of a group.
	Resources(group string) []metav1.APIResource
	// SetHeaders sets the headers of every response, including rejections.
	SetHeaders(response http.Header)
	// Get returns the body of the response, or an API error. It may add response headers.
	Get(ctx context.Context, r ExtensionRequest, response http.Header) (any, error)
}

// ExtensionRequest is an authorized GET request: namespaces/NAMESPACE/RESOURCE/NAME/SUBRESOURCE.
type ExtensionRequest struct {
	Version                                schema.GroupVersion
	Namespace, Resource, Name, Subresource string
	Parameters                             url.Values
	Header                                 http.Header
}

func (d *discovery) extensionVersions() []schema.GroupVersion {
	if d.extension == nil {
		return nil
	}
	return d.extension.Versions()
}

// isExtension reports whether the extension serves a group version. An APIService for any version replaces the whole
// group. Otherwise clients would prefer the extension's v1beta2 to an adapter's v1beta1.
func (d *discovery) isExtension(gv schema.GroupVersion) bool {
	return slices.Contains(d.extensionVersions(), gv) &&
		!slices.ContainsFunc(d.aggregation.APIs(), func(api *aggregation.API) bool { return api.Version().Group == gv.Group })
}

func (h *Handler) serveExtension(w *responseWriter, r *http.Request, to route) error {
	h.extension.SetHeaders(w.Header())
	if err := h.authorize(r, requestOf(r, to)); err != nil {
		return err
	}
	if r.Method != http.MethodGet || to.watch || isWatch(r) {
		return methodNotAllowed(r)
	}
	timeout, err := timeoutOf(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	request := ExtensionRequest{
		Version: to.gv, Namespace: to.namespace, Resource: to.resource, Name: to.name, Subresource: to.sub,
		Parameters: r.URL.Query(), Header: r.Header,
	}
	body, err := h.extension.Get(ctx, request, w.Header())
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, body)
}
