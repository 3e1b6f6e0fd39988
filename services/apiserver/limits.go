package apiserver

import (
	"log/slog"
	"net/http"
	"time"
)

// Limits of the REST listener. They match Kubernetes' where it has any.
const (
	// readHeaderTimeout limits reading the request headers, and the TLS handshake before them.
	readHeaderTimeout = 32 * time.Second
	// maxHeaderBytes limits the request headers, including path and query.
	maxHeaderBytes = 1 << 20 // bytes
	// idleTimeout is how long an idle connection stays open.
	idleTimeout = 90 * time.Second
	// writeTimeout limits a request until the client has read the response. Long-running requests and large
	// responses manage their own deadlines.
	writeTimeout = 95 * time.Second
	// writeStallTimeout is how long a client may read nothing of a pending response.
	writeStallTimeout = 30 * time.Second
	// maxStreams limits the concurrent requests on an HTTP/2 connection.
	maxStreams = 250
)

func newHTTPServer(handler http.Handler, logger *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           withGrownStack(handler),
		ReadHeaderTimeout: readHeaderTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: maxStreams, WriteByteTimeout: writeStallTimeout},
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}
