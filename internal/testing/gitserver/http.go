package gitserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os/exec"
	"time"
)

// Handler returns git http-backend without authentication, for tests that wrap it.
func (s *Server) Handler() http.Handler {
	git, err := exec.LookPath("git")
	s.must(err)
	return &cgi.Handler{
		Path:   git,
		Args:   []string{"http-backend"},
		Env:    append(environment(), "GIT_PROJECT_ROOT="+s.directory, "GIT_HTTP_EXPORT_ALL=1"),
		Stderr: io.Discard,
		Logger: log.New(io.Discard, "", 0),
	}
}

// Serve serves a handler over plain HTTP on another port, and returns its URL.
func (s *Server) Serve(handler http.Handler) string {
	return "http://" + s.serveHTTP(s.listen(), handler)
}

func (s *Server) serveHTTP(l net.Listener, handler http.Handler) string {
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}}
	server.Start()
	s.t.Cleanup(func() {
		s.Stop()
		server.Close()
	})
	return l.Addr().String()
}

func (s *Server) startHTTP() {
	backend := s.Handler()
	s.httpAddress = s.serveHTTP(s.listen(), backend)
	certificate := s.selfSign()
	s.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]})
	encrypted := tls.NewListener(s.listen(), &tls.Config{Certificates: []tls.Certificate{certificate}})
	s.httpsAddress = s.serveHTTP(encrypted, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, token, _ := r.BasicAuth()
		if user == Username && token == s.Token {
			backend.ServeHTTP(w, r)
			return
		}
		// Like a careless server, this one repeats the token.
		w.Header().Set("WWW-Authenticate", `Basic realm="git"`)
		http.Error(w, "invalid token "+token, http.StatusUnauthorized)
	}))
}

func (s *Server) selfSign() tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Git test server"},
		DNSNames:              []string{proxiedHost},
		IPAddresses:           []net.IP{net.ParseIP(s.host)},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().AddDate(0, 1, 0),
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	s.must(err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}
