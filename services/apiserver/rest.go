package apiserver

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"time"

	"github.com/musterhq/muster/internal/transport/serve"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
)

// wireREST creates the HTTPS server of the REST API.
func (s *Server) wireREST() error {
	documents := s.documents()
	counted, metrics := s.instrument()
	documents["/metrics"] = metrics
	config := rest.Config{
		Objects: s.objects, Authenticator: s.authn, Anonymous: s.authn.Anonymous, While: s.tokens.While, Agents: s.agents, Gate: s.gate,
		Version: version.Version, Commit: version.Commit, Date: version.Date,
		Documents: documents, Audit: s.audit, Aggregation: s.aggregator, Requests: counted, Logger: s.config.Logger,
	}
	config.Warning = s.config.Hold.Warning
	s.features.extendREST(&config)
	handler, err := rest.New(config)
	if err != nil {
		return err
	}
	s.api = s.withRPC(handler)
	s.rest = newHTTPServer(s.api, s.logger)
	s.rest.TLSConfig = s.config.KeyPair.ServerTLS(tls.RequestClientCert, "h2", "http/1.1") // The authenticator verifies the certificate.
	if own := s.config.TestCluster.Certificate; own != nil {
		s.rest.TLSConfig.Certificates, s.rest.TLSConfig.GetCertificate = []tls.Certificate{*own}, nil
	}
	serve.PaceHandshakes(s.rest.TLSConfig)
	s.handover = serve.HandOver(s.rest, sdk.ALPN, s.config.RESTListener.Addr())
	s.rest.ConnState = s.callers.ConnState
	enableDraining(s.rest)
	return nil
}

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

// withGrownStack grows each request's stack to the 32 KiB that the write of a pod needs, while the stack has few frames to
// copy. HTTP/2 starts a goroutine for each request, whose stack would otherwise double several times deep in the handler.
func withGrownStack(inner http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			growStack(-1)
		}
		inner.ServeHTTP(w, r)
	})
}

// growStack has a large frame, which it reserves but does not touch for a negative index.
//
//go:noinline
func growStack(index int) byte {
	if index < 0 {
		return 0
	}
	var frame [20 << 10]byte
	return frame[index]
}
