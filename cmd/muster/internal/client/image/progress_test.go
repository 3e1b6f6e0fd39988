package image

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/random"
)

// slowServer reads 1 KiB of a request after each pause.
type slowServer struct{ pause time.Duration }

func (s slowServer) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Method == http.MethodHead {
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	for {
		select {
		case <-time.After(s.pause):
		case <-req.Context().Done():
			return nil, req.Context().Err()
		}
		if _, err := io.CopyN(io.Discard, req.Body, 1<<10); err != nil {
			return &http.Response{StatusCode: http.StatusCreated, Body: http.NoBody}, nil //nolint:nilerr // The body has ended.
		}
	}
}

func slowTarget(name string, pause time.Duration) Target {
	return Target{Name: name, URL: "https://server.test", Client: &http.Client{Transport: slowServer{pause}}}
}

func TestSlowLoadShowsProgress(t *testing.T) {
	image, err := random.Image(20<<10, 1)
	if err != nil {
		t.Fatal(err)
	}
	paths := []string{writeOCIArchive(t, func(l layout.Path) error { return l.AppendImage(image, named("registry.example/app:1")) })}
	for _, width := range []int{0, 40} {
		synctest.Test(t, func(t *testing.T) {
			var out, shown strings.Builder
			begin := time.Now()
			err := Load(t.Context(), paths, []Target{slowTarget("server1", 30*time.Second)}, &out, &Progress{Out: &shown, Width: width})
			if err != nil || time.Since(begin) < 10*time.Minute || out.String() != "registry.example/app:1 is on 1 of 1 servers\n" {
				t.Fatalf("after %v: %q, %v", time.Since(begin), out.String(), err)
			}
			separator, forbidden := "\n", "\r"
			if width > 0 {
				separator, forbidden = "\r\x1b[K", "\n"
			}
			updates := strings.Split(shown.String(), separator)
			if len(updates) < 100 || strings.Contains(shown.String(), forbidden) || updates[len(updates)-1] != "" {
				t.Fatalf("width %d: %d updates, the last is %q", width, len(updates), updates[len(updates)-1])
			}
			if first, last := updates[1], updates[len(updates)-2]; !strings.HasSuffix(first, "server1: 0.0 MiB of 0.0 MiB (0%)") ||
				!strings.HasSuffix(last, "(100%)") || (width > 0 && len(last) >= width) {
				t.Errorf("width %d: from %q to %q", width, first, last)
			}
		})
	}
}

func TestStalledServerIsWaitedForOnce(t *testing.T) {
	path := pack(t)
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		begin := time.Now()
		targets := []Target{slowTarget("server1", time.Hour), slowTarget("server2", 0)}
		if err := Load(t.Context(), []string{path, path}, targets, &out, nil); err != nil || time.Since(begin) != time.Minute {
			t.Errorf("after %v: %v", time.Since(begin), err)
		}
		if strings.Count(out.String(), "made no progress") != 2 || strings.Count(out.String(), "is on 1 of 2 servers") != 2 {
			t.Errorf("output:\n%s", out.String())
		}
	})
}
