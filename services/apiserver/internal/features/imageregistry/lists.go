package imageregistry

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// maxPage is the most names in one response. A Link header points to the next page.
const maxPage = 10_000

func (r *Registry) serveTags(w http.ResponseWriter, req *http.Request, to target) error {
	all, err := r.names.tags(req.Context(), to.name)
	if errors.Is(err, errNotFound) {
		return newError(http.StatusNotFound, "NAME_UNKNOWN", "no image named %s was loaded into the cluster", to.name)
	}
	if err != nil {
		return err
	}
	tags, err := page(w, req, all)
	if err != nil {
		return err
	}
	return writeJSON(w, "application/json", map[string]any{"name": to.name, "tags": tags})
}

func (r *Registry) serveCatalog(w http.ResponseWriter, req *http.Request, _ target) error {
	all, err := r.names.repositories(req.Context())
	if err == nil {
		all, err = r.visible(req, all)
	}
	if err != nil {
		return err
	}
	names, err := page(w, req, all)
	if err != nil {
		return err
	}
	return writeJSON(w, "application/json", map[string]any{"repositories": names})
}

// page returns the part of a sorted list selected by n and last, and sets the Link header.
func page(w http.ResponseWriter, req *http.Request, all []string) ([]string, error) {
	query := req.URL.Query()
	if last := query.Get("last"); last != "" {
		i, found := slices.BinarySearchFunc(all, last, byName)
		if found {
			i++
		}
		all = all[i:]
	}
	n := maxPage
	if text := query.Get("n"); text != "" {
		asked, err := strconv.Atoi(text)
		if err != nil || asked < 0 {
			return nil, newError(http.StatusBadRequest, "PAGINATION_NUMBER_INVALID", "n=%s is not a valid page size", text)
		}
		n = min(n, asked)
	}
	if len(all) <= n {
		return all, nil
	}
	all = all[:n]
	if n > 0 {
		linkNext(w, req, url.Values{"n": {strconv.Itoa(n)}, "last": {all[n-1]}})
	}
	return all, nil
}

func linkNext(w http.ResponseWriter, req *http.Request, query url.Values) {
	next := url.URL{Path: req.URL.Path, RawQuery: query.Encode()}
	w.Header().Set("Link", fmt.Sprintf(`<%s>; rel="next"`, next.String()))
}

// serveReferrers lists the manifests that have a given subject, such as its signatures. The response is an
// index, limited to the size of a manifest.
func (r *Registry) serveReferrers(w http.ResponseWriter, req *http.Request, to target) error {
	subject, err := parseDigest(to.reference)
	if err != nil {
		return err
	}
	all, err := r.names.referrers(req.Context(), to.name, subject)
	if err != nil {
		return err
	}
	query := req.URL.Query()
	wanted, last := query.Get("artifactType"), query.Get("last")
	if wanted != "" {
		w.Header().Set("OCI-Filters-Applied", "artifactType")
	}
	index := ocispec.Index{
		SchemaVersion: 2, MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{},
	}
	size := 0
	for _, d := range all {
		if d.String() <= last {
			continue
		}
		found, err := r.manifests.get(req.Context(), target{name: to.name, reference: d.String()})
		if errors.Is(err, errNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if wanted != "" && found.descriptor().ArtifactType != wanted {
			continue
		}
		size += len(found.content)
		if size > maxManifest && len(index.Manifests) > 0 {
			query.Set("last", index.Manifests[len(index.Manifests)-1].Digest.String())
			linkNext(w, req, query)
			break
		}
		index.Manifests = append(index.Manifests, found.descriptor())
	}
	return writeJSON(w, ocispec.MediaTypeImageIndex, index)
}

func writeJSON(w http.ResponseWriter, mediaType string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, err = w.Write(body)
	return err
}
