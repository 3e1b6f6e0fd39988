package aggregation

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/kube-openapi/pkg/handler3"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/openapi"
)

const (
	openAPI = "/openapi/v3"
	// documentTimeout is how long a server may take to send its whole document.
	documentTimeout = 30 * time.Second
)

// described holds a server's OpenAPI description.
type described struct {
	document *openapi.Aggregated // nil until the first successful fetch
	tag      string              // ETag of the v2 document
}

// describe fetches the server's OpenAPI documents if they have changed. It returns false if that failed and
// should be retried soon.
func (s *server) describe(ctx context.Context) bool {
	before := s.described.Load()
	url, err := s.documentURL(ctx)
	if err != nil || (before.document != nil && url != "" && url == before.document.URL) {
		return err == nil
	}
	header := http.Header{}
	if before.tag != "" {
		header.Set("If-None-Match", before.tag)
	}
	got, err := s.get(ctx, documentTimeout, "/openapi/v2", header)
	if got.code == http.StatusNotModified {
		return true
	}
	if err != nil && !isAbsent(err) {
		return false
	}
	path := strings.TrimPrefix(s.path(), "/")
	document, err := openapi.NewAggregated(path, url, got.body)
	if err != nil {
		document, _ = openapi.NewAggregated(path, url, nil)
	}
	s.described.Store(&described{document, got.header.Get("Etag")})
	return true
}

// documentURL returns the path of the server's v3 document for the version, or "" if it has none.
func (s *server) documentURL(ctx context.Context) (string, error) {
	got, err := s.get(ctx, requestTimeout, openAPI, nil)
	if isAbsent(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var index handler3.OpenAPIV3Discovery
	if err := json.Unmarshal(got.body, &index); err != nil {
		return "", err
	}
	path := strings.TrimPrefix(s.path(), "/")
	url := index.Paths[path].ServerRelativeURL
	// Clients follow this URL, so it must not point anywhere else.
	if own := openAPI + "/" + path; url != own && !strings.HasPrefix(url, own+"?") {
		return "", nil
	}
	return url, nil
}

func isAbsent(err error) bool {
	var status errStatus
	return errors.As(err, &status) && status == http.StatusNotFound
}

// Documents returns the OpenAPI descriptions of the aggregated APIs, sorted by path.
func (a *Aggregator) Documents() []*openapi.Aggregated {
	var out []*openapi.Aggregated
	for _, api := range a.APIs() {
		if d := api.described.Load(); d.document != nil {
			out = append(out, d.document)
		}
	}
	slices.SortFunc(out, func(a, b *openapi.Aggregated) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// Documented reports whether the API's server has an OpenAPI v3 document for it.
func (p *API) Documented() bool {
	d := p.described.Load().document
	return d != nil && d.URL != ""
}
