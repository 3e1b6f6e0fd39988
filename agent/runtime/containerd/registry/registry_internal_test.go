package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/containerd/v2/core/remotes"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/internal/transport/minrate"
)

// A machine that reaches the Internet through a proxy only has it in its environment. The
// cluster's own registry is not behind it.
func TestProxyIsForOtherRegistries(t *testing.T) {
	server := Mirror{URL: "https://10.0.0.1:6443", TLS: &tls.Config{MinVersion: tls.VersionTLS13}}
	if server.client(0, nil).Transport.(recordingTransport).next.(*minrate.Transport).Next.(*http.Transport).Proxy != nil {
		t.Error("the cluster's registry is reached through the proxy")
	}
	mirror := &http.Transport{}
	if err := new(pull).wrapMirrorClient(&http.Client{Transport: mirror}); err != nil || mirror.Proxy == nil {
		t.Errorf("a mirror is not reached through the proxy: %v", err)
	}
}

func TestThreeDownloadsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opened := make(chan io.Closer, 5)
		f := fetcher{pull: NewResolver(t.Context(), Config{}, nil).(resolver).pull}
		f.next = remotes.FetcherFunc(func(context.Context, ocispec.Descriptor) (io.ReadCloser, error) { return http.NoBody, nil })
		for range cap(opened) {
			go func() {
				content, _ := f.Fetch(t.Context(), ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayer})
				opened <- content
			}()
		}
		for _, want := range []int{3, 3, 3, 2, 1} {
			synctest.Wait()
			if len(opened) != want {
				t.Fatalf("%d downloads, want %d", len(opened), want)
			}
			(<-opened).Close()
		}
	})
}

// A client tries once per second for 31 seconds. want has the seconds at which the registry gets a request.
func TestRetryAfter(t *testing.T) {
	for value, want := range map[string][]int{
		"30":                            {0, 30},
		"Sat, 01 Jan 2000 00:00:29 GMT": {0, 29, 30, 31},
		"4000000000":                    {0},
		"5":                             {0, 5, 10, 15, 20, 25, 30, 35, 40},
		"":                              {0, 1, 3, 13, 14, 16, 26, 27, 29},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, got := time.Now(), []int{}
			p := &pull{Limits: &RateLimits{}}
			limited := p.limit(roundTripper(func(*http.Request) (*http.Response, error) {
				got = append(got, int(time.Since(start).Seconds()))
				return &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {value}}, Body: http.NoBody}, nil
			}))
			for ; time.Since(start) < 31*time.Second; time.Sleep(time.Second) {
				if _, err := limited.RoundTrip(httptest.NewRequest(http.MethodHead, "/", nil)); !errors.As(err, new(*rateLimited)) {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("Retry-After %q: requests at %v, want %v", value, got, want)
			}
		})
	}
}

func TestMissingCABundle(t *testing.T) {
	err := explain(errors.New("x509: certificate signed by unknown authority"), "busybox", CertsDir, func() bool { return false })
	if !strings.Contains(err.Error(), "install the package ca-certificates") {
		t.Error(err)
	}
}
