package storage_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// openFaulty returns a bucket whose requests pass through a handler.
func openFaulty(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, s3 http.Handler)) storage.Storage {
	t.Helper()
	t.Parallel()
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(backend).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, s3) }))
	t.Cleanup(server.Close)
	return open(t, "s3://backups/prod", storage.S3Config{Endpoint: server.URL, Region: "here", Credentials: storage.FormatCredentials("a", "b", "")})
}

func openTree(t *testing.T, s storage.Storage) storage.Tree {
	t.Helper()
	tree, err := s.Tree()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tree.Close)
	return tree
}

func TestRequestOutlastsABusyEndpoint(t *testing.T) {
	var requests atomic.Int32
	tree := openTree(t, openFaulty(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if requests.Add(1) <= 5 { // The library alone gives up after four.
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
			return
		}
		s3.ServeHTTP(w, r)
	}))
	if err := tree.Save(t.Context(), "a", []byte("a")); err != nil {
		t.Error(err)
	}
}

func TestDenialIsNotRepeated(t *testing.T) {
	var requests atomic.Int32
	tree := openTree(t, openFaulty(t, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		requests.Add(1)
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	}))
	_, err := tree.Load(t.Context(), "a", 0, 0)
	if !strings.Contains(fmt.Sprint(err), "S3 error AccessDenied") || requests.Load() != 1 {
		t.Errorf("got %v after %d requests", err, requests.Load())
	}
}

func TestLostResponsesAreNoFailure(t *testing.T) {
	var seen sync.Map
	s := openFaulty(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		isLast := r.Method == http.MethodDelete || (r.Method == http.MethodPost && r.URL.Query().Has("uploadId"))
		_, isRepeated := seen.LoadOrStore(r.Method+r.URL.String(), true)
		switch {
		case isLast && !isRepeated:
			s3.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
		case r.Method == http.MethodDelete: // as Google Cloud Storage responds
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		default:
			s3.ServeHTTP(w, r)
		}
	})
	if err := s.Put(t.Context(), "a", content(make([]byte, 9<<20), nil)); err != nil {
		t.Error(err)
	}
	if err := s.Remove(t.Context(), "a"); err != nil {
		t.Error(err)
	}
}

func TestDeletedDestinationIsGone(t *testing.T) {
	for location, s3 := range map[string]storage.S3Config{"s3://deleted": serveS3(t), t.TempDir() + "/deleted": {}} {
		s := open(t, location, s3)
		_, err := s.List(t.Context(), func(string) bool { return true })
		if !storage.IsGone(s, err) {
			t.Errorf("%s: %v", location, err)
		}
	}
}

func TestDownloadsOutlastCutConnections(t *testing.T) {
	var cuts, sent atomic.Int64
	s := openFaulty(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		response := httptest.NewRecorder()
		s3.ServeHTTP(response, r)
		body := response.Body.Bytes()
		maps.Copy(w.Header(), response.Header())
		if cuts.Add(-1) >= 0 {
			body = body[:len(body)/2]
		}
		sent.Add(int64(len(body)))
		if r.Header.Get("Range") != "" {
			response.Code = http.StatusPartialContent
		}
		w.WriteHeader(response.Code)
		_, _ = w.Write(body)
	})
	want := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	if err := s.Put(t.Context(), "a", content(want, nil)); err != nil {
		t.Fatal(err)
	}

	cuts.Store(2)
	got, err := openTree(t, s).Load(t.Context(), "a", 10, 1000)
	if err != nil || !bytes.Equal(got, want[10:1010]) {
		t.Errorf("loaded %d bytes, %v", len(got), err)
	}

	cuts.Store(3)
	sent.Store(0)
	file, err := s.Open(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	got, err = io.ReadAll(file)
	if err != nil || !bytes.Equal(got, want) || sent.Load() != int64(len(want)) {
		t.Errorf("read %d bytes of %d that were sent, %v", len(got), sent.Load(), err)
	}
}

func TestVersionedBucketKeepsDeletedFilesWithoutARule(t *testing.T) {
	const rule = "<LifecycleConfiguration><Rule><Status>%s</Status><Filter><Prefix>%s</Prefix></Filter>" +
		"<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"
	for name, c := range map[string]struct {
		version, lifecycle string
		want               bool
	}{
		"no versions":    {"", "", false},
		"no rule":        {"v1", "<LifecycleConfiguration/>", true},
		"rule":           {"v1", fmt.Sprintf(rule, "Enabled", "prod/"), false},
		"disabled rule":  {"v1", fmt.Sprintf(rule, "Disabled", ""), true},
		"another prefix": {"v1", fmt.Sprintf(rule, "Enabled", "logs/"), true},
	} {
		t.Run(name, func(t *testing.T) {
			s := openFaulty(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
				if r.URL.Query().Has("lifecycle") {
					_, _ = io.WriteString(w, c.lifecycle)
					return
				}
				w.Header().Set("X-Amz-Version-Id", c.version)
				s3.ServeHTTP(w, r)
			})
			if err := s.Put(t.Context(), "a", content([]byte("a"), nil)); err != nil {
				t.Fatal(err)
			}
			if got := storage.KeepsDeletedFiles(t.Context(), s); got != c.want {
				t.Errorf("got %v", got)
			}
		})
	}
}
