package imageregistry_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// alone is one server's registry without a network.
type alone struct {
	*testing.T
	registry *imageregistry.Registry
	dir      string
}

func newAlone(t *testing.T, dir string, maxBlob int64) *alone {
	t.Helper()
	registry, err := imageregistry.New(imageregistry.Config{
		Dir: dir, Replica: &replicated{store: state.New()}, Client: http.DefaultClient, MaxBlob: maxBlob,
		Peers: func() []string { return nil }, Logger: discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	return &alone{t, registry, dir}
}

// do makes a request as the administrator; headers are "Name: value".
func (a *alone) do(method, path string, body io.Reader, headers ...string) *http.Response {
	a.Helper()
	req := httptest.NewRequestWithContext(access.WithUser(a.Context(), admin), method, path, body)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	a.registry.ServeHTTP(w, req)
	return w.Result()
}

// want checks a status and the code of the error document, if any.
func (a *alone) want(response *http.Response, status int, code string) string {
	a.Helper()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		a.Fatal(err)
	}
	if response.StatusCode != status || !strings.Contains(string(body), code) {
		a.Errorf("answered %d %s, want %d %s", response.StatusCode, body, status, code)
	}
	return string(body)
}

func (a *alone) drafts() int {
	a.Helper()
	entries, err := os.ReadDir(filepath.Join(a.dir, "uploads"))
	if err != nil {
		a.Fatal(err)
	}
	return len(entries)
}

func sum(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }

// zeros is a large blob that takes no memory.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestUploadsAreNotHeldInMemory(t *testing.T) {
	const size = 64 << 20
	a := newAlone(t, t.TempDir(), 0)
	hash := sha256.New()
	_, _ = io.CopyN(hash, zeros{}, size)
	digest := fmt.Sprintf("sha256:%x", hash.Sum(nil))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	location := a.do(http.MethodPost, "/v2/app/blobs/uploads/", nil).Header.Get("Location")
	a.want(a.do(http.MethodPatch, location, io.LimitReader(zeros{}, size)), http.StatusAccepted, "")
	a.want(a.do(http.MethodPut, location+"?digest="+digest, nil), http.StatusCreated, "")
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > size/8 {
		t.Errorf("an upload of %d bytes allocated %d", size, used)
	}
	a.want(a.do(http.MethodHead, "/v2/app/blobs/"+digest, nil), http.StatusOK, "")
}

func TestChunksInOrder(t *testing.T) {
	a := newAlone(t, t.TempDir(), 0)
	begun := a.do(http.MethodPost, "/v2/app/blobs/uploads/", nil)
	a.want(begun, http.StatusAccepted, "")
	location := begun.Header.Get("Location")
	a.want(a.do(http.MethodPatch, location, strings.NewReader("hello "), "Content-Range: 0-5"), http.StatusAccepted, "")
	a.want(a.do(http.MethodPatch, location, strings.NewReader("ld"), "Content-Range: 9-10"), http.StatusRequestedRangeNotSatisfiable, "BLOB_UPLOAD_INVALID")
	a.want(a.do(http.MethodPatch, location, strings.NewReader("wor"), "Content-Range: 6-9"), http.StatusBadRequest, "SIZE_INVALID")
	progress := a.do(http.MethodGet, location, nil)
	a.want(progress, http.StatusNoContent, "")
	if got := progress.Header.Get("Range"); got != "0-5" {
		t.Errorf("range %q after six bytes", got)
	}
	done := a.do(http.MethodPut, location+"?digest="+sum("hello world"), strings.NewReader("world"), "Content-Range: 6-10")
	a.want(done, http.StatusCreated, "")
	if body := a.want(a.do(http.MethodGet, done.Header.Get("Location"), nil, "Range: bytes=6-"), http.StatusPartialContent, ""); body != "world" {
		t.Errorf("part %q", body)
	}
	if body := a.want(a.do(http.MethodGet, done.Header.Get("Location"), nil, "Range: bytes=-5"), http.StatusPartialContent, ""); body != "world" {
		t.Errorf("end %q", body)
	}
	a.want(a.do(http.MethodGet, done.Header.Get("Location"), nil, "Range: bytes=11-"), http.StatusRequestedRangeNotSatisfiable, "")
	if n := a.drafts(); n != 0 {
		t.Errorf("%d drafts are left", n)
	}
}

// broken is a body whose sender goes away.
type broken struct{ io.Reader }

func (b broken) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func TestBrokenUploadIsResumed(t *testing.T) {
	a := newAlone(t, t.TempDir(), 0)
	location := a.do(http.MethodPost, "/v2/app/blobs/uploads/", nil).Header.Get("Location")
	a.want(a.do(http.MethodPatch, location, broken{strings.NewReader("hello ")}), http.StatusBadRequest, "BLOB_UPLOAD_INVALID")
	if got := a.do(http.MethodGet, location, nil).Header.Get("Range"); got != "0-5" {
		t.Errorf("range %q after six bytes", got)
	}
	a.want(a.do(http.MethodPatch, location, strings.NewReader("world"), "Content-Range: 6-10"), http.StatusAccepted, "")
	a.want(a.do(http.MethodPut, location+"?digest="+sum("hello world"), nil), http.StatusCreated, "")
}

func TestUploadsThatAreRefused(t *testing.T) {
	a := newAlone(t, t.TempDir(), 10)
	large := strings.Repeat("x", 11)
	begin := func() string { // what cannot be mounted is uploaded
		return a.do(http.MethodPost, "/v2/app/blobs/uploads/?mount=none&from=other", nil).Header.Get("Location")
	}
	a.want(a.do(http.MethodPost, "/v2/app/blobs/uploads/?digest="+sum(large), strings.NewReader(large)), http.StatusRequestEntityTooLarge, "SIZE_INVALID")
	a.want(a.do(http.MethodPatch, begin(), io.LimitReader(zeros{}, 1<<30)), http.StatusRequestEntityTooLarge, "SIZE_INVALID")
	a.want(a.do(http.MethodPut, begin()+"?digest="+sum("other"), strings.NewReader("content")), http.StatusBadRequest, "DIGEST_INVALID")
	a.want(a.do(http.MethodPost, "/v2/app/blobs/uploads/?digest="+sum("other"), strings.NewReader("content")), http.StatusBadRequest, "DIGEST_INVALID")
	a.want(a.do(http.MethodPatch, "/v2/app/blobs/uploads/none", nil), http.StatusNotFound, "BLOB_UPLOAD_UNKNOWN")
	a.want(a.do(http.MethodPut, "/v2/app/manifests/1", io.LimitReader(zeros{}, 1<<30)), http.StatusRequestEntityTooLarge, "SIZE_INVALID")
	cancelled := begin()
	a.want(a.do(http.MethodHead, cancelled, nil), http.StatusNoContent, "")
	a.want(a.do(http.MethodDelete, cancelled, nil), http.StatusNoContent, "")
	a.want(a.do(http.MethodPatch, cancelled, bytes.NewReader(nil)), http.StatusNotFound, "BLOB_UPLOAD_UNKNOWN")
	if n := a.drafts(); n != 0 {
		t.Errorf("%d drafts are left", n)
	}
}

// Behind a load balancer, each request of an upload may reach another server.
func TestUploadThroughSeveralServers(t *testing.T) {
	first := start(t, t.TempDir())
	second := start(t, t.TempDir(), first)
	first.peers = []*server{second}
	ask := func(s *server, method, path, body string, want int) string {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, s.URL+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		response, err := (as{admin, s.Client().Transport}).RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != want {
			text, _ := io.ReadAll(response.Body)
			t.Fatalf("%s %s: %s %s", method, path, response.Status, text)
		}
		return response.Header.Get("Location") + " " + response.Header.Get("Range")
	}
	begun := ask(first, http.MethodPost, "/v2/app/blobs/uploads/", "", http.StatusAccepted)
	location, _, _ := strings.Cut(begun, " ")
	if got, want := ask(second, http.MethodPatch, location, "hello ", http.StatusAccepted), location+" 0-5"; got != want {
		t.Errorf("after a part: %s, want %s", got, want)
	}
	ask(first, http.MethodPatch, location, "wor", http.StatusAccepted)
	ask(second, http.MethodPut, location+"?digest="+sum("hello world"), "ld", http.StatusCreated)
	ask(second, http.MethodGet, "/v2/app/blobs/"+sum("hello world"), "", http.StatusOK)
	ask(second, http.MethodGet, location, "", http.StatusNotFound)
}

func TestUnfinishedUploadsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlone(t, t.TempDir(), 0)
		location := a.do(http.MethodPost, "/v2/app/blobs/uploads/", nil).Header.Get("Location")
		time.Sleep(59 * time.Minute)
		a.want(a.do(http.MethodPatch, location, strings.NewReader("hello")), http.StatusAccepted, "")
		time.Sleep(59 * time.Minute)
		if n := a.drafts(); n != 1 {
			t.Errorf("%d drafts while an upload goes on", n)
		}
		synctest.Sleep(time.Minute + time.Second)
		if n := a.drafts(); n != 0 {
			t.Errorf("%d drafts an hour later", n)
		}
		a.do(http.MethodPost, "/v2/app/blobs/uploads/", nil)
		// As after kill -9: the next process finds the file.
		if n := newAlone(t, a.dir, 0).drafts(); n != 0 {
			t.Errorf("%d drafts after a restart", n)
		}
	})
}
