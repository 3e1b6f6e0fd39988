package registry_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/remotes"
	godigest "github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/agent/runtime/containerd/registry"
)

// labelled is a content store in which everything has these labels.
type labelled map[string]string

func (l labelled) Info(context.Context, godigest.Digest) (content.Info, error) {
	return content.Info{Labels: l}, nil
}

// sending is a registry that responds to every fetch with the same content.
type sending struct {
	remotes.Resolver
	content string
}

func (s sending) Fetcher(context.Context, string) (remotes.Fetcher, error) { return s, nil }

func (s sending) Fetch(context.Context, ocispec.Descriptor) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(s.content)), nil
}

func TestPrivateContentOnTheNodeNeedsProof(t *testing.T) {
	const source = "containerd.io/distribution.source."
	private := labelled{source + "muster.internal": "shop/web,shop/api", "containerd.io/gc.ref.content.0": "sha256:0"}
	for name, c := range map[string]struct {
		store               labelled
		image, sent, inline string
		allowed             bool
	}{
		"claimed by a registry":     {private, "example.com/app:1", "forged", "", false},
		"claimed by a neighbour":    {private, "muster.internal/blog/web:1", "forged", "", false},
		"claimed inline":            {private, "example.com/app:1", "forged", "forged", false},
		"sent by a registry":        {private, "example.com/app:1", "secret", "", true},
		"sent inline":               {private, "example.com/app:1", "forged", "secret", true},
		"of the same namespace":     {private, "muster.internal/shop/other:1", "forged", "", true},
		"also of a shared image":    {labelled{source + "muster.internal": "shop/web", source + "docker.io": "library/app"}, "example.com/app:1", "forged", "", true},
		"imported from an archive":  {labelled{}, "example.com/app:1", "forged", "", true},
		"pulled by a server's name": {labelled{source + "10.0.0.1": "muster.internal/shop/web"}, "example.com/app:1", "forged", "", false},
	} {
		desc := ocispec.Descriptor{Digest: godigest.FromString("secret"), Size: 6, Data: []byte(c.inline)}
		_, err := registry.GuardPrivate(c.store, sending{content: c.sent}, c.image)(t.Context(), desc)
		if (err == nil) != c.allowed {
			t.Errorf("%s: got %v, want allowed = %t", name, err, c.allowed)
		}
	}
}

func TestMirrorsAreNotAskedForPrivateImages(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	mirror := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) { t.Errorf("the mirror got %s", req.URL) }))
	defer mirror.Close()
	own := registry.Mirror{URL: server.URL, TLS: server.Client().Transport.(*http.Transport).TLSClientConfig}
	resolver := registry.NewResolver(t.Context(), registry.Config{Mirrors: []registry.Mirror{own, {URL: mirror.URL}}, Offline: true}, nil)
	if _, _, err := resolver.Resolve(t.Context(), "muster.internal/shop/web:1"); err == nil {
		t.Error("the image was found")
	}
}
