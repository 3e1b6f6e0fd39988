package gitserver

import (
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
)

// proxiedHost is a reserved name that only the proxy knows.
const proxiedHost = "git.test"

// Proxy starts an HTTP proxy, and returns its URL with the password. The proxy connects only to this server, for
// Repository.ProxiedURL.
func (s *Server) Proxy(password string) string {
	expected := "Basic " + base64.StdEncoding.EncodeToString([]byte(Username+":"+password))
	address := s.serveHTTP(s.listen(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != expected:
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method != http.MethodConnect || r.Host != proxiedHost+":443":
			w.WriteHeader(http.StatusForbidden)
		default:
			s.tunnel(w)
		}
	}))
	proxy := url.URL{Scheme: "http", User: url.UserPassword(Username, password), Host: address}
	return proxy.String()
}

func (s *Server) tunnel(w http.ResponseWriter) {
	server, err := net.Dial("tcp", s.httpsAddress)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	var copying sync.WaitGroup
	copying.Go(func() { forward(server, client) })
	forward(client, server)
	copying.Wait()
}
