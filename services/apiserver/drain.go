package apiserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
)

var errClosing = errors.New("the server is stopping")

// enableDraining makes an HTTP server cancel long-running requests on shutdown, while other requests finish.
func enableDraining(server *http.Server) {
	closing, begin := context.WithCancelCause(context.Background())
	server.RegisterOnShutdown(func() { begin(errClosing) })
	server.BaseContext = func(net.Listener) context.Context { return context.Background() }
	inner := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isLongRunning(r) {
			ctx, cancel := context.WithCancelCause(r.Context())
			defer cancel(nil)
			defer context.AfterFunc(closing, func() { cancel(errClosing) })()
			r = r.WithContext(ctx)
		}
		inner.ServeHTTP(w, r)
	})
}

// isLongRunning reports whether a request is a watch or a stream, or follows logs.
func isLongRunning(r *http.Request) bool {
	if isRPCStream(r.URL.Path) {
		return true
	}
	if r.URL.RawQuery == "" {
		return strings.Contains(r.URL.Path, "/watch/")
	}
	query := r.URL.Query()
	for _, name := range []string{"watch", "follow"} {
		// As in Kubernetes, every value except "0" and "false" is true.
		if on := query[name]; len(on) > 0 && on[0] != "0" && !strings.EqualFold(on[0], "false") {
			return true
		}
	}
	return strings.Contains(r.URL.Path, "/watch/")
}
