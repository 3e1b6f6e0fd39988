package image_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/musterhq/muster/cmd/muster/internal/client/image"
)

func TestFetchTaggedRequestsEveryBlob(t *testing.T) {
	var blobs atomic.Int64
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/blobs/") {
			blobs.Add(1)
		}
		store.ServeHTTP(w, r)
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	const platforms, layers = 2, 3
	index, err := random.Index(16, layers, platforms)
	if err != nil {
		t.Fatal(err)
	}
	tag, err := name.NewTag(host + "/docker.io/library/web:1")
	if err != nil {
		t.Fatal(err)
	}
	if err := remote.WriteIndex(tag, index); err != nil {
		t.Fatal(err)
	}

	blobs.Store(0)
	if err := image.NewRegistry(t.Context(), host, server.Client().Transport).FetchTagged(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, want := blobs.Load(), int64(platforms*(layers+1)); got != want {
		t.Errorf("requested %d blobs, want %d", got, want)
	}
}
