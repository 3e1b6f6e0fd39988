package minrate_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/transport/minrate"
)

// server answers in virtual time: it waits before the answer, then sends parts of
// 1 KiB with a pause before each.
type server struct {
	before, pause time.Duration
	parts         int
}

func (s server) RoundTrip(req *http.Request) (*http.Response, error) {
	select {
	case <-time.After(s.before):
	case <-req.Context().Done():
		return nil, req.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: &answer{s, req}}, nil
}

type answer struct {
	server
	req *http.Request
}

func (a *answer) Close() error { return nil }

func (a *answer) Read(p []byte) (int, error) {
	if a.parts == 0 {
		return 0, io.EOF
	}
	select {
	case <-time.After(a.pause):
		a.parts--
		return copy(p, make([]byte, 1<<10)), nil
	case <-a.req.Context().Done():
		return 0, a.req.Context().Err()
	}
}

func TestTransport(t *testing.T) {
	const endless = 1 << 30
	tests := []struct {
		name   string
		server server
		slow   bool
		after  time.Duration
	}{
		{"says nothing", server{before: 24 * time.Hour}, true, time.Minute},
		{"stops after the headers", server{pause: 24 * time.Hour, parts: 1}, true, time.Minute},
		{"trickles", server{pause: 30 * time.Second, parts: endless}, true, time.Minute},
		{"is slow and comes on", server{before: 50 * time.Second, pause: 10 * time.Second, parts: 400}, false, 50*time.Second + 4000*time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := &http.Client{Transport: &minrate.Transport{Next: test.server, Wait: time.Minute, Bytes: 4 << 10}}
				begin := time.Now()
				response, err := client.Get("http://registry.test/")
				if err == nil {
					_, err = io.Copy(io.Discard, response.Body)
					_ = response.Body.Close()
				}
				if errors.Is(err, minrate.ErrSlow) != test.slow || (!test.slow && err != nil) {
					t.Errorf("ended with %v", err)
				}
				if took := time.Since(begin); took != test.after {
					t.Errorf("ended after %v, want %v", took, test.after)
				}
			})
		})
	}
}

// The time that the reader takes for itself is not the server's.
func TestSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &http.Client{Transport: &minrate.Transport{Next: server{parts: 3}, Wait: time.Minute, Bytes: 4 << 10}}
		response, err := client.Get("http://registry.test/")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		for range 3 {
			if _, err := response.Body.Read(make([]byte, 1<<10)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
		}
	})
}

// polite is a server that ends its answer in due form when the client gives up.
type polite struct{}

func (polite) RoundTrip(req *http.Request) (*http.Response, error) {
	r, w := io.Pipe()
	context.AfterFunc(req.Context(), func() { _ = w.Close() })
	return &http.Response{StatusCode: http.StatusOK, Body: r}, nil
}

func TestEOFAfterAbortIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &http.Client{Transport: &minrate.Transport{Next: polite{}, Wait: time.Second, Bytes: 1}}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://server.test/", nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if _, err := io.ReadAll(response.Body); !errors.Is(err, minrate.ErrSlow) {
			t.Errorf("half an answer ended with %v", err)
		}
	})
}
