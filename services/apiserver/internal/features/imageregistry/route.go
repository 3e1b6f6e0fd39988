package imageregistry

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/opencontainers/go-digest"
)

// target is the subject of a request: a repository, and a tag, digest or upload ID.
type target struct{ name, reference string }

func (t target) byDigest() bool { return strings.Contains(t.reference, ":") }

type handler func(r *Registry, w http.ResponseWriter, req *http.Request, to target) error

// routes are the paths under /v2/NAME/. The distinguishing part may also occur in NAME, so its last
// occurrence counts.
var routes = []struct {
	part    string
	methods map[string]handler
}{
	{"/blobs/uploads/", map[string]handler{
		http.MethodGet: serveUpload((*Registry).serveProgress), http.MethodHead: serveUpload((*Registry).serveProgress),
		http.MethodPatch: serveUpload((*Registry).servePart), http.MethodPut: serveUpload((*Registry).serveFinish),
		http.MethodDelete: serveUpload((*Registry).serveCancel),
	}},
	{"/blobs/", map[string]handler{
		http.MethodGet: (*Registry).serveBlob, http.MethodHead: (*Registry).serveBlob, http.MethodDelete: (*Registry).serveBlobDelete,
	}},
	{"/manifests/", map[string]handler{
		http.MethodGet: (*Registry).serveManifest, http.MethodHead: (*Registry).serveManifest,
		http.MethodPut: (*Registry).serveManifestPut, http.MethodDelete: (*Registry).serveManifestDelete,
	}},
	{"/referrers/", map[string]handler{http.MethodGet: (*Registry).serveReferrers, http.MethodHead: (*Registry).serveReferrers}},
}

// fixed are the paths that are matched by suffix.
var fixed = []struct {
	end     string
	methods map[string]handler
}{
	{"/blobs/uploads/", map[string]handler{http.MethodPost: (*Registry).serveBegin}},
	{"/blobs/uploads", map[string]handler{http.MethodPost: (*Registry).serveBegin}},
	{"/tags/list", map[string]handler{http.MethodGet: (*Registry).serveTags, http.MethodHead: (*Registry).serveTags}},
}

// route finds the handler of a request.
func route(req *http.Request) (handler, target, error) {
	path := strings.TrimPrefix(req.URL.Path, "/v2")
	switch path {
	case "", "/":
		return byMethod(req, map[string]handler{http.MethodGet: servePing, http.MethodHead: servePing}, target{})
	case replicatePath:
		return byMethod(req, map[string]handler{http.MethodPost: (*Registry).serveReplicate}, target{})
	case "/_catalog":
		return byMethod(req, map[string]handler{http.MethodGet: (*Registry).serveCatalog, http.MethodHead: (*Registry).serveCatalog}, target{})
	case "/_unused":
		return byMethod(req, map[string]handler{http.MethodDelete: (*Registry).servePrune}, target{})
	case "/_usage":
		return byMethod(req, map[string]handler{http.MethodGet: (*Registry).serveUsage}, target{})
	}
	for _, f := range fixed {
		if name, ok := strings.CutSuffix(path, f.end); ok {
			return byMethod(req, f.methods, target{name: strings.TrimPrefix(name, "/")})
		}
	}
	for _, r := range routes {
		name, reference, ok := strings.CutLast(path, r.part)
		if !ok || reference == "" || strings.Contains(reference, "/") {
			continue
		}
		to := target{strings.TrimPrefix(name, "/"), reference}
		if r.part == "/manifests/" && !to.byDigest() && !validTag().MatchString(reference) {
			return nil, to, newError(http.StatusBadRequest, "MANIFEST_INVALID", "%q is neither a tag nor a digest", reference)
		}
		return byMethod(req, r.methods, to)
	}
	return nil, target{}, newError(http.StatusNotFound, "UNSUPPORTED", "the distribution API has no path %s", req.URL.Path)
}

func byMethod(req *http.Request, methods map[string]handler, to target) (handler, target, error) {
	if to.name != "" && !validName(to.name) {
		return nil, to, newError(http.StatusBadRequest, "NAME_INVALID", "%q is not a valid repository name", to.name)
	}
	serve, ok := methods[req.Method]
	if !ok {
		allowed := slices.Sorted(maps.Keys(methods))
		return nil, to, &registryError{
			status: http.StatusMethodNotAllowed, code: "UNSUPPORTED", allowed: allowed,
			message: fmt.Sprintf("method %s is not allowed; use %s", req.Method, strings.Join(allowed, ", ")),
		}
	}
	return serve, to, nil
}

func servePing(_ *Registry, w http.ResponseWriter, _ *http.Request, _ target) error {
	return writeJSON(w, "application/json", struct{}{})
}

const maxName = 512

var (
	// A repository's name is the full image name, including registry host and port.
	namePattern = regexp.MustCompile(`^(([A-Za-z0-9][A-Za-z0-9.-]*|\[[0-9A-Fa-f:]+\])(:[0-9]+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*$`)
	validTag    = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,127}$`)
	})
)

func validName(name string) bool { return len(name) <= maxName && namePattern.MatchString(name) }

func parseDigest(text string) (digest.Digest, error) {
	d, err := digest.Parse(text)
	if err != nil {
		return "", newError(http.StatusBadRequest, "DIGEST_INVALID", "digest %q: %v", text, err)
	}
	return d, nil
}
