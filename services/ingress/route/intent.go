package route

import (
	"net/http"
	"slices"
	"strings"

	"github.com/musterhq/muster/services/ingress/traffic"
)

// usualMethods are the methods that the users of applications send, including those of WebDAV.
var usualMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions,
	"QUERY", "PROPFIND", "PROPPATCH", "REPORT", "MKCOL", "COPY", "MOVE", "LOCK", "UNLOCK",
}

// isPage reports whether a request is the kind that a browser or a monitor sends for a page.
func (x *Exchange) isPage() bool {
	r := x.request
	accept := first(r.Header["Accept"])
	if r.Method != http.MethodGet || !r.ProtoAtLeast(1, 1) || x.out.Upgrade != "" || accept == "text/event-stream" {
		return false
	}
	return x.record.Path == "/" || strings.HasPrefix(accept, "text/html")
}

// noteStatus records what the status of a backend's response says about that backend.
func (x *Exchange) noteStatus(response *http.Response) {
	status := response.StatusCode
	unsupported := status == http.StatusNotImplemented || status == http.StatusHTTPVersionNotSupported
	maintenance := status == http.StatusServiceUnavailable && response.Header["Retry-After"] != nil
	switch {
	case status < http.StatusInternalServerError, x.record.Fault != "", x.record.Ignored:
	case maintenance, unsupported && !x.record.Page:
		x.record.Ignored = true
	default:
		x.record.Fault = traffic.BackendError
	}
}

// excuseGarbage withdraws the fault of a backend that could not handle a scanner's method.
func (x *Exchange) excuseGarbage() {
	rejected := x.record.Fault == traffic.BackendError || x.record.Fault == traffic.Broken
	if rejected && !slices.Contains(usualMethods, x.request.Method) {
		x.record.Fault = ""
		x.record.Ignored = true
	}
}
