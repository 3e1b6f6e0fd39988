package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// An endpoint is unhealthy after this many consecutive failures, and healthy again after one success.
	maxFailures = 2
	// checkTimeout is the default timeout of a health check.
	checkTimeout = 2 * time.Second
	// maxConcurrentChecks is how many endpoints of a backend are probed in parallel.
	maxConcurrentChecks = 16
	// checkBody is how many bytes of a response are read.
	checkBody = 4 << 10
)

// checkKey lets all routes to a backend share one health check, whose results survive route changes.
type checkKey struct {
	ingressconfig.Check
	target
}

// target is the port, TLS profile and protocol that a health check probes.
type target struct {
	port    string
	profile profile
	http2   bool
}

type check struct {
	key      checkKey
	users    int
	stop     context.CancelFunc
	log      *slog.Logger
	failures atomic.Pointer[map[*Endpoint]int]
}

func validCheck(c *ingressconfig.Check) error {
	if c == nil {
		return nil
	}
	if _, err := url.ParseRequestURI(c.Path); err != nil || c.Path[0] != '/' || strings.Contains(c.Path, " ") || c.Interval <= 0 {
		return fmt.Errorf("health check of %q every %v: the path must begin with / and the interval must be positive", c.Path, c.Interval)
	}
	return nil
}

func (r *Registry) useCheck(b *Backend, spec ingressconfig.Check) *check {
	key, s := checkKey{spec, target{b.port, b.profile, b.http2}}, b.service
	c := s.checks[key]
	if c == nil {
		ctx, stop := context.WithCancel(r.ctx)
		c = &check{key: key, stop: stop, log: r.Logger.With("backend", cmp.Or(s.key.address, s.key.namespace+"/"+s.key.name), "path", spec.Path)}
		c.failures.Store(s.failures(key.target))
		if s.checks == nil {
			s.checks = map[checkKey]*check{}
		}
		s.checks[key] = c
		if ctx.Err() == nil {
			r.tasks.Go(func() { c.run(ctx, b) })
		}
	}
	c.users++
	return c
}

// failures returns the known failure counts of a target's endpoints, so that a change of settings sends no
// requests to unhealthy endpoints. The new check runs immediately, and restores the endpoints that pass.
func (s *service) failures(t target) *map[*Endpoint]int {
	known := map[*Endpoint]int{}
	for key, c := range s.checks {
		if key.target == t {
			for e, n := range *c.failures.Load() {
				known[e] = max(known[e], n)
			}
		}
	}
	return &known
}

func (s *service) releaseCheck(c *check) {
	c.users--
	if c.users == 0 {
		c.stop()
		delete(s.checks, c.key)
	}
}

func (c *check) fails(e *Endpoint) bool { return c != nil && (*c.failures.Load())[e] >= maxFailures }

func (c *check) run(ctx context.Context, b *Backend) {
	for {
		c.round(ctx, b)
		if !wait.Sleep(ctx, c.key.Interval) {
			return
		}
	}
}

func (c *check) round(ctx context.Context, b *Backend) {
	endpoints := b.endpoints()
	errs := make([]error, len(endpoints))
	var probes errgroup.Group
	probes.SetLimit(maxConcurrentChecks)
	for i, e := range endpoints {
		if e.maySleep {
			continue // A probe would wake the pod.
		}
		probes.Go(func() error {
			errs[i] = c.query(ctx, b, e)
			return nil
		})
	}
	_ = probes.Wait()
	if ctx.Err() != nil {
		return
	}
	before, now := *c.failures.Load(), map[*Endpoint]int{}
	for i, e := range endpoints {
		if errs[i] != nil {
			now[e] = before[e] + 1
		}
		if now[e] == maxFailures {
			c.log.Warn("endpoint failed its health check and gets no requests; check the pod, and its Service's health check annotations",
				"endpoint", e.Address, "error", errs[i])
		} else if now[e] == 0 && before[e] >= maxFailures {
			c.log.Info("endpoint passed its health check again", "endpoint", e.Address)
		}
	}
	c.failures.Store(&now)
}

// The framed messages of the gRPC health protocol: a request for the whole server, and the response SERVING.
const (
	grpcHealthRequest = "\x00\x00\x00\x00\x00"
	grpcServing       = "\x00\x00\x00\x00\x02\x08\x01"
)

func (c *check) query(ctx context.Context, b *Backend, e *Endpoint) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.key.Timeout, checkTimeout))
	defer cancel()
	path, query, _ := strings.Cut(c.key.Path, "?")
	request := &Request{Method: http.MethodGet, Host: c.key.Host, Path: path, Query: query, Header: http.Header{"User-Agent": {"muster-ingress-check"}}}
	if b.tls != nil {
		request.Host = cmp.Or(request.Host, b.tls.ServerName)
	}
	grpc := path == ingressconfig.GRPCHealth
	if grpc {
		request.Method, request.Content = http.MethodPost, []byte(grpcHealthRequest)
		request.Header["Content-Type"], request.Header["Te"] = []string{"application/grpc"}, []string{"trailers"}
	}
	response, err := b.RoundTrip(ctx, e, request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	// Drain the response so that the connection can be reused.
	body, _ := io.ReadAll(io.LimitReader(response.Body, checkBody))
	switch {
	case response.StatusCode >= http.StatusBadRequest:
		return fmt.Errorf("response status %d", response.StatusCode)
	case grpc && string(body) != grpcServing:
		return errors.New("the gRPC health status is not SERVING")
	}
	return nil
}
