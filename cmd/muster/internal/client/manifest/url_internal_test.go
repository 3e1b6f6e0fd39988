package manifest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// Projects tell people to apply an address.
func TestReadURL(t *testing.T) {
	retryDelay = 0
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/old.yaml":
			http.Redirect(w, r, "/a.yaml", http.StatusFound)
		case "/a.yaml":
			if asked.Add(1) < attempts {
				http.Error(w, "not yet", http.StatusBadGateway)
				return
			}
			_, _ = w.Write([]byte("apiVersion: v1\nkind: Pod\nmetadata: {name: a}\n"))
		case "/page":
			_, _ = w.Write([]byte("<!DOCTYPE html><html></html>"))
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	got, err := Source{Paths: []string{server.URL + "/old.yaml"}}.Read(t.Context())
	if err != nil || len(got) != 1 || got[0].Name != "a" || got[0].From != server.URL+"/old.yaml:1" {
		t.Errorf("%+v, %v", got, err)
	}
	for path, want := range map[string]string{"/none": "the server returned 404 Not Found", "/page": "is a web page"} {
		if _, err := (Source{Paths: []string{server.URL + path}}).Read(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", path, err, want)
		}
	}
}
