package fetch_test

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/internal/testing/gitserver"
)

func authenticated(t *testing.T, server *gitserver.Server, address string) fetch.Remote {
	r := remote(t, address)
	r.Username = gitserver.Username
	r.Token = server.Token + "\r\n"
	r.CA = server.CA
	return r
}

func TestHTTPS(t *testing.T) {
	server, repository := serve(t)
	r := authenticated(t, server, repository.HTTPSURL()+"/")
	expectFiles(t, r, "", version("1"))
	r.Username = ""
	r.URL.User = gitserver.Username
	expectFiles(t, r, "", version("1"))
	r.Token = secret
	expectFailure(t, r, "", fetch.Denied, "expired")
	r.Token = ""
	expectFailure(t, r, "", fetch.Denied, "supply a token")
	r.CA = nil
	expectFailure(t, r, "", fetch.Untrusted, "--ca-file")
}

func TestProxy(t *testing.T) {
	server, repository := serve(t)
	r := authenticated(t, server, repository.ProxiedURL())
	proxy := server.Proxy(secret + "/@")
	r.Proxy = proxy
	expectFiles(t, r, "", version("1"))
	r.Proxy = strings.Replace(proxy, secret, secret+"2", 1)
	expectFailure(t, r, "", fetch.Denied, "proxy responded with 407")
	r.Proxy = ""
	t.Setenv("HTTPS_PROXY", proxy)
	t.Setenv("NO_PROXY", "other.test")
	expectFiles(t, r, "", version("1"))
}

func redirectTo(base string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, base+"/shop.git/info/refs?"+r.URL.RawQuery, http.StatusMovedPermanently)
	})
}

func TestCredentialsFollowOnlyRedirectsToTheSameServer(t *testing.T) {
	server, repository := serve(t)
	backend := server.Handler()
	expectToken := func(want string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, token, _ := r.BasicAuth()
			if token != want {
				t.Errorf("%s %s has the token %q, want %q", r.Method, r.URL, token, want)
			}
			backend.ServeHTTP(w, r)
		})
	}
	routes := http.NewServeMux()
	routes.Handle("/shop.git/", expectToken(server.Token))
	routes.Handle("/renamed/", redirectTo(""))
	routes.Handle("/moved/", redirectTo(server.Serve(expectToken(""))))
	routes.Handle("/private/", redirectTo(strings.TrimSuffix(repository.HTTPSURL(), "/shop.git")))
	routes.Handle("/loop/", redirectTo("/loop"))
	base := server.Serve(routes)
	expectFiles(t, authenticated(t, server, base+"/renamed"), "", version("1"))
	expectFiles(t, authenticated(t, server, base+"/moved"), "", version("1"))
	expectFailure(t, authenticated(t, server, base+"/private"), "", fetch.Denied, "new URL")
	expectFailure(t, remote(t, base+"/loop"), "", fetch.Unreachable, "loop")

	downgrade := httptest.NewTLSServer(redirectTo(base))
	defer downgrade.Close()
	r := remote(t, downgrade.URL)
	r.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: downgrade.Certificate().Raw})
	expectFailure(t, r, "", fetch.Untrusted, "unencrypted")
}

func TestURLOfAWebPage(t *testing.T) {
	_, repository := serve(t)
	expectFailure(t, remote(t, repository.HTTPURL()+"/tree/main/deploy"), "", fetch.NotFound, "--path")
}

func TestDumbServer(t *testing.T) {
	server, repository := serve(t)
	repository.Git("update-server-info")
	address := server.Serve(http.FileServer(http.Dir(repository.GitDir)))
	expectFailure(t, remote(t, address), "", fetch.Unsupported, "git http-backend")
}

// rewritten returns a remote whose responses to one method are edited. It requires the capabilities that Azure
// DevOps and Dulwich require.
func rewritten(t *testing.T, server *gitserver.Server, method string, edit func(string) string) fetch.Remote {
	backend := server.Handler()
	base := server.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		for _, capability := range []string{"multi_ack", "thin-pack"} {
			if r.Method == http.MethodPost && !bytes.Contains(request, []byte(capability)) {
				t.Errorf("the request lacks %s: %q", capability, request)
			}
		}
		r.Body = io.NopCloser(bytes.NewReader(request))
		response := httptest.NewRecorder()
		backend.ServeHTTP(response, r)
		body := response.Body.String()
		if r.Method == method {
			body = edit(body)
		}
		maps.Copy(w.Header(), response.Header())
		_, _ = io.WriteString(w, body)
	}))
	return remote(t, base+"/shop.git")
}

func TestServersWithFewerCapabilities(t *testing.T) {
	server, repository := serve(t)
	files := similarFiles(5)
	repository.Commit("grow", files)
	for _, capability := range []string{"multi_ack_detailed", "side-band-64k", "ofs-delta", "shallow", "no-progress", "symref"} {
		hide := strings.NewReplacer(capability, strings.Repeat("x", len(capability)))
		expectFiles(t, rewritten(t, server, http.MethodGet, hide.Replace), "", files)
	}
}

func TestDamagedResponses(t *testing.T) {
	server, _ := serve(t)
	// These cuts fall before a packet, within its length and within its data.
	for _, offset := range []int{-5, -3, 30} {
		truncate := func(body string) string { return body[:strings.Index(body, "PACK")+offset] }
		expectFailure(t, rewritten(t, server, http.MethodPost, truncate), "", fetch.Unreachable, "connection closed")
	}
	omitFlush := func(body string) string { return strings.TrimSuffix(body, "0000") }
	expectFailure(t, rewritten(t, server, http.MethodGet, omitFlush), "", fetch.Unreachable, "connection closed")
	flip := func(body string) string {
		damaged := []byte(body)
		damaged[strings.Index(body, "PACK")+60] ^= 0xff
		return string(damaged)
	}
	expectFailure(t, rewritten(t, server, http.MethodPost, flip), "", fetch.Corrupt, "invalid Git data")
}

func TestServerMessagesAreRedacted(t *testing.T) {
	server, _ := serve(t)
	r := rewritten(t, server, http.MethodGet, func(string) string {
		line := "ERR bad\x1b\n" + secret + " Z2l0OnMzY3JldA=="
		return fmt.Sprintf("%04x%s", len(line)+4, line)
	})
	r.Token = secret
	expectFailure(t, r, "", fetch.NotFound, "bad [redacted] [redacted];")
}
