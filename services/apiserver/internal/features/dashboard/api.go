package dashboard

import (
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/streams"
)

func serveAPI(w http.ResponseWriter, r *http.Request, api http.Handler) {
	inert := &inertWriter{ResponseWriter: w}
	if err := checkRequest(r); err != nil {
		jsonrpc.WriteError(inert, err)
		return
	}
	r.Header.Del("Cookie") // They belong to other ports or hosts, and aggregated API servers must not see them.
	api.ServeHTTP(inert, r)
	inert.start()
}

// checkRequest returns an error for an API request that this origin does not serve.
func checkRequest(r *http.Request) error {
	at := r.URL.Path
	_, hasToken := auth.BearerToken(r.Header)
	subresource := rest.Subresource(at)
	switch {
	case path.Clean(at) != strings.TrimSuffix(at, "/"):
		return status.Error(codes.NotFound, "the server could not find the requested resource")
	case subresource == "proxy" || subresource == "portforward":
		return status.Errorf(codes.PermissionDenied, "the dashboard's port does not serve the %s subresource: use port 6443", subresource)
	case r.Header.Get("Upgrade") != "" && at != streams.Path && !strings.HasPrefix(at, "/api/v1/"):
		// An aggregated API server would write the response's headers to the connection itself.
		return status.Error(codes.PermissionDenied, "the dashboard's port does not upgrade connections for this path: use port 6443")
	case !hasToken && !strings.HasPrefix(at, jsonrpc.Prefix): // Logging in is anonymous.
		return status.Error(codes.Unauthenticated, "the dashboard's port requires a bearer token")
	}
	return nil
}

var (
	// keptHeaders are the headers that API responses keep. Location is not among them, because a browser would
	// follow it with the user's token.
	keptHeaders = []string{"Allow", "Audit-Id", "Content-Encoding", "Content-Length", "Content-Type", "Retry-After", "Vary", "Warning"}
	// inertTypes are the media types that browsers never execute.
	inertTypes = []string{"application/json", "application/yaml", "application/vnd.kubernetes.protobuf", "text/plain"}
)

// inertWriter replaces a response's headers just before they are sent, whichever handler or backend set them.
type inertWriter struct {
	http.ResponseWriter
	started bool
}

func (w *inertWriter) start() {
	if w.started {
		return
	}
	w.started = true
	header := w.Header()
	maps.DeleteFunc(header, func(name string, _ []string) bool { return !slices.Contains(keptHeaders, name) })
	contentType := header.Get("Content-Type")
	// Browsers use the last of several types.
	if media, _, _ := strings.Cut(contentType, ";"); !slices.Contains(inertTypes, media) || strings.Contains(contentType, ",") {
		contentType = "application/octet-stream"
	}
	header.Set("Content-Type", contentType)
	secure(header, sandboxPolicy)
}

// WriteHeader drops informational responses, whose headers would not be replaced.
func (w *inertWriter) WriteHeader(code int) {
	if code >= http.StatusOK || code == http.StatusSwitchingProtocols {
		w.start()
		w.ResponseWriter.WriteHeader(code)
	}
}

func (w *inertWriter) Write(p []byte) (int, error) {
	w.start()
	return w.ResponseWriter.Write(p)
}

// FlushError is called by http.ResponseController.
func (w *inertWriter) FlushError() error {
	w.start()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController reach the connection.
func (w *inertWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
