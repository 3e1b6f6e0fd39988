package imageregistry_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
)

var discard = slog.New(slog.DiscardHandler)

// push puts an index under a tag or its digest. It refers to nothing but its subject.
func (a *alone) push(repository, tag, subject, artifactType string) string {
	a.Helper()
	index := map[string]any{
		"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": []any{},
		"annotations": map[string]string{"for": repository + tag},
	}
	if subject != "" {
		index["subject"] = map[string]any{"mediaType": "application/vnd.oci.image.manifest.v1+json", "size": 1, "digest": subject}
		index["artifactType"] = artifactType
	}
	content, err := json.Marshal(index)
	if err != nil {
		a.Fatal(err)
	}
	digest := sum(string(content))
	if tag == "" {
		tag = digest
	}
	response := a.do(http.MethodPut, "/v2/"+repository+"/manifests/"+tag, strings.NewReader(string(content)))
	a.want(response, http.StatusCreated, "")
	if got := response.Header.Get("OCI-Subject"); got != subject {
		a.Errorf("OCI-Subject %q, want %q", got, subject)
	}
	return digest
}

// pages follows the links of a list and returns the field of each page.
func (a *alone) pages(path, field string) string {
	a.Helper()
	var out []string
	for path != "" {
		response := a.do(http.MethodGet, path, nil)
		var page map[string]any
		if err := json.Unmarshal([]byte(a.want(response, http.StatusOK, "")), &page); err != nil {
			a.Fatal(err)
		}
		out = append(out, fmt.Sprint(page[field]))
		path, _, _ = strings.Cut(strings.TrimPrefix(response.Header.Get("Link"), "<"), ">")
	}
	return strings.Join(out, " ")
}

func TestLists(t *testing.T) {
	a := newAlone(t, t.TempDir(), 0)
	for _, tag := range []string{"b", "a", "c", "latest", "Beta"} {
		a.push("docker.io/library/app", tag, "", "")
	}
	a.push("registry.example/app", "1", "", "")
	a.push("registry.example:5000/app", "2", "", "")
	a.push("registry.example:5000/app-two", "", "", "")
	for path, want := range map[string]string{
		"/v2/docker.io/library/app/tags/list":            "[a b Beta c latest]",
		"/v2/docker.io/library/app/tags/list?n=2":        "[a b] [Beta c] [latest]",
		"/v2/docker.io/library/app/tags/list?n=3&last=a": "[b Beta c] [latest]",
		"/v2/docker.io/library/app/tags/list?last=bb":    "[Beta c latest]",
		"/v2/docker.io/library/app/tags/list?n=0":        "[]",
		"/v2/registry.example/app/tags/list":             "[1]",
		"/v2/registry.example:5000/app-two/tags/list":    "[]",
	} {
		if got := a.pages(path, "tags"); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	const all = "[docker.io/library/app registry.example/app] [registry.example:5000/app registry.example:5000/app-two]"
	if got := a.pages("/v2/_catalog?n=2", "repositories"); got != all {
		t.Errorf("catalog: %s", got)
	}
	a.want(a.do(http.MethodGet, "/v2/none/tags/list", nil), http.StatusNotFound, "NAME_UNKNOWN")
	a.want(a.do(http.MethodGet, "/v2/_catalog?n=many", nil), http.StatusBadRequest, "PAGINATION_NUMBER_INVALID")
}

func TestReferrersAndDeletes(t *testing.T) {
	a := newAlone(t, t.TempDir(), 0)
	image := a.push("app", "1", "", "")
	a.push("copy", "1", "", "")
	signature := a.push("app", "", image, "example/signature")
	a.push("app", "list", image, "example/contents")
	referrers := "/v2/app/referrers/" + image
	if all := a.want(a.do(http.MethodGet, referrers, nil), http.StatusOK, signature); strings.Count(all, `"digest"`) != 2 {
		t.Errorf("referrers: %s", all)
	}
	filtered := a.do(http.MethodGet, referrers+"?artifactType=example/signature", nil)
	if one := a.want(filtered, http.StatusOK, signature); strings.Count(one, `"digest"`) != 1 || filtered.Header.Get("OCI-Filters-Applied") != "artifactType" {
		t.Errorf("signatures: %s", one)
	}
	a.want(a.do(http.MethodDelete, "/v2/app/manifests/list", nil), http.StatusAccepted, "")
	a.want(a.do(http.MethodGet, "/v2/app/manifests/list", nil), http.StatusNotFound, "MANIFEST_UNKNOWN")
	a.want(a.do(http.MethodDelete, "/v2/app/manifests/"+image, nil), http.StatusAccepted, "")
	a.want(a.do(http.MethodGet, "/v2/app/manifests/1", nil), http.StatusNotFound, "MANIFEST_UNKNOWN")
	a.want(a.do(http.MethodGet, "/v2/app/manifests/"+image, nil), http.StatusNotFound, "MANIFEST_UNKNOWN")
	a.want(a.do(http.MethodDelete, "/v2/app/manifests/"+image, nil), http.StatusNotFound, "MANIFEST_UNKNOWN")
}

// An image that lacks a layer could not be pulled. One that is kept elsewhere is none of it.
func TestIncompleteImageIsRefused(t *testing.T) {
	a := newAlone(t, t.TempDir(), 0)
	image := func(layer string) string {
		return `{"schemaVersion": 2, "layers": [{"size": 5, "digest": "` + sum("layer") + `"` + layer + `}]}`
	}
	const ociType = "Content-Type: application/vnd.oci.image.manifest.v1+json; charset=utf-8"
	put := func(content string) *http.Response {
		return a.do(http.MethodPut, "/v2/app/manifests/1", strings.NewReader(content), ociType)
	}
	a.want(put(image("")), http.StatusNotFound, "MANIFEST_BLOB_UNKNOWN")
	a.want(put(image(`, "urls": ["https://layers.example/1"]`)), http.StatusCreated, "")
	a.want(a.do(http.MethodPost, "/v2/app/blobs/uploads/?digest="+sum("layer"), strings.NewReader("layer")), http.StatusCreated, "")
	a.want(put(image("")), http.StatusCreated, "")
	got := a.do(http.MethodGet, "/v2/app/manifests/1", nil)
	a.want(got, http.StatusOK, image(""))
	a.want(a.do(http.MethodGet, "/v2/app/manifests/1", nil, "If-None-Match: "+got.Header.Get("Etag")), http.StatusNotModified, "")
	if got := got.Header.Get("Content-Type"); got != "application/vnd.oci.image.manifest.v1+json" {
		t.Errorf("type %q", got)
	}
}

// A blob that an image needs is not deleted under it.
func TestBlobInUseStays(t *testing.T) {
	s := start(t, t.TempDir())
	image := s.load(t)
	layers, err := image.Layers()
	if err != nil {
		t.Fatal(err)
	}
	digest, err := layers[0].Digest()
	if err != nil {
		t.Fatal(err)
	}
	if code, body := s.do(t, admin, http.MethodDelete, "/v2/docker.io/jwilder/whoami/blobs/"+digest.String(), nil); code != http.StatusConflict {
		t.Errorf("%d %s", code, body)
	}
	s.pulls(t, image)
}

// byToken knows one token, as a bearer's.
type byToken struct{}

func (byToken) Authenticate(r *http.Request) (access.User, error) {
	switch r.Header.Get("Authorization") {
	case "":
		return access.User{Name: access.Anonymous}, nil
	case "Bearer secret":
		return admin, nil
	case "Bearer other":
		return access.User{Name: "eve"}, apierrors.NewForbidden(schema.GroupResource{Resource: "users"}, "root", errors.New("no"))
	}
	return access.User{}, errors.New("unknown token")
}

// docker login asks /v2/ without and then with a name and a password.
func TestLogin(t *testing.T) {
	a := newAlone(t, t.TempDir(), 0)
	login := imageregistry.WithLogin(byToken{})
	for _, test := range []struct {
		path, password string
		want           int
	}{{"/v2/", "", 401}, {"/v2/", "wrong", 401}, {"/v2/", "secret", 200}, {"/v2", "secret", 200}, {"/v2", "", 401}, {"/v2/", "other", 0}, {"/api", "secret", 0}} {
		req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, test.path, nil)
		if test.password != "" {
			req.SetBasicAuth("anybody", test.password)
		}
		user, err := login.Authenticate(req)
		if (err != nil) != (test.want == 0) {
			t.Errorf("%s with %q: %v", test.path, test.password, err)
		}
		if err != nil {
			continue
		}
		w := httptest.NewRecorder()
		a.registry.ServeHTTP(w, req.WithContext(access.WithUser(t.Context(), user)))
		challenged := w.Header().Get("Www-Authenticate") != ""
		if w.Code != test.want || challenged != (test.want == 401) {
			t.Errorf("%s with %q: %d, challenge %v", test.path, test.password, w.Code, challenged)
		}
	}
}
