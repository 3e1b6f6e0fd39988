package registry

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/containerd/v2/core/remotes/docker"
)

// role is the kind of an endpoint.
type role int

const (
	// ordinary is a registry or a mirror that serves /v2/REPOSITORY.
	ordinary role = iota
	// clusterServer is the cluster's registry. It usually does not have the image.
	clusterServer
	// fullName is a guess that a mirror serves /v2/REGISTRY/REPOSITORY. The mirror's ordinary endpoint follows.
	fullName
)

// endpoint is one place to try.
type endpoint struct {
	docker.RegistryHost
	role role

	// The route's mutex guards the remaining fields.
	last   error // the result of the last request
	logged bool
	// served is set after the first successful response.
	served bool
}

func withRole(r role, hosts ...docker.RegistryHost) (out []*endpoint) {
	for _, host := range hosts {
		out = append(out, &endpoint{RegistryHost: host, role: r})
	}
	return out
}

// route is the endpoints of one pull. containerd tries each in turn for every manifest and layer, and reports
// nothing. route logs the fallbacks, and skips the requests that are certain to fail.
type route struct {
	endpoints []*endpoint
	image     string
	logger    *slog.Logger

	mu   sync.Mutex
	down map[string]error // the mirrors that did not respond, by host
}

// errMissing is the result of a request that got 404.
var errMissing = errors.New("not found")

// errWebPage is the result of a request to a parked domain or a login portal. containerd would take the page for
// the manifest, and try no other host.
var errWebPage = errors.New("the host responded with a web page, so it is not a registry")

func isWebPage(req *http.Request, response *http.Response) bool {
	isHTML := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
	return isHTML && response.StatusCode == http.StatusOK && path.Base(path.Dir(req.URL.Path)) == "manifests"
}

// hosts returns the endpoints for containerd, with clients that report to the route.
func (r *route) hosts() []docker.RegistryHost {
	var hosts []docker.RegistryHost
	for i, e := range r.endpoints {
		host, client := e.RegistryHost, *e.Client
		client.Transport = roundTripper(func(req *http.Request) (*http.Response, error) { return r.roundTrip(i, req) })
		host.Client = &client
		hosts = append(hosts, host)
	}
	return hosts
}

func (r *route) has(host string) bool {
	return slices.ContainsFunc(r.endpoints, func(e *endpoint) bool { return sameHost(e.Host, host) })
}

// endsAt reports whether a host is the last resort, such as the server in a hosts.toml.
func (r *route) endsAt(host string) bool {
	return sameHost(r.endpoints[len(r.endpoints)-1].Host, host)
}

func (r *route) roundTrip(index int, req *http.Request) (*http.Response, error) {
	e := r.endpoints[index]
	missing := &http.Response{StatusCode: http.StatusNotFound, Status: "404 Not Found", Body: http.NoBody, Request: req}
	switch wrongLayout, down := r.begin(index); {
	case wrongLayout:
		return missing, nil
	case down != nil:
		return nil, down
	}
	response, err := e.Client.Transport.RoundTrip(req)
	if err == nil && isWebPage(req, response) {
		_ = response.Body.Close()
		response, err = nil, errWebPage
	}
	if errors.Is(err, context.Canceled) || (err == nil && response.StatusCode == http.StatusMethodNotAllowed) {
		return response, err // After 405, containerd repeats the request with GET.
	}
	if wrongLayout := r.end(index, response, err); wrongLayout && err == nil && response.StatusCode < http.StatusInternalServerError {
		_ = response.Body.Close()
		return missing, nil // containerd would prefer a 400 or 401 to the errors that matter.
	}
	return response, err
}

// begin logs why the earlier endpoints were passed over, and returns the reason to skip this one, if any.
func (r *route) begin(index int) (wrongLayout bool, down error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.endpoints[index]
	for _, earlier := range r.endpoints[:index] {
		if earlier.role != ordinary || earlier.last == nil || earlier.logged {
			continue
		}
		earlier.logged = true
		if errors.Is(earlier.last, errMissing) {
			r.logger.Info("registry mirror does not have the image; trying the next host", "mirror", earlier.Host, "image", r.image, "next", e.Host)
		} else {
			r.logger.Warn("registry mirror failed; trying the next host",
				"mirror", earlier.Host, "image", r.image, "next", e.Host, "error", earlier.last)
		}
	}
	down = r.down[e.Host]
	if down != nil && e.role == ordinary {
		e.last = down
		return false, down
	}
	return e.wrongLayout(), nil
}

// end records the result of a request, and reports whether the endpoint has the wrong layout.
func (r *route) end(index int, response *http.Response, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.endpoints[index]
	switch {
	case err != nil:
		e.last = err
		// The last endpoint is retried, and an endpoint that has served the pull may recover.
		responded := errors.Is(err, errWebPage) || errors.As(err, new(*rateLimited))
		if index < len(r.endpoints)-1 && e.role != clusterServer && !e.served && !responded {
			r.down[e.Host] = err
		}
	case response.StatusCode == http.StatusNotFound:
		e.last = errMissing
	case response.StatusCode >= http.StatusBadRequest:
		e.last = statusError(response)
	default:
		e.last, e.served = nil, e.served || response.StatusCode < http.StatusMultipleChoices
	}
	return e.wrongLayout()
}

func (e *endpoint) wrongLayout() bool { return e.role == fullName && e.last != nil && !e.served }

// rateLimit returns the last endpoint's rate limit, or nil.
func (r *route) rateLimit() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.endpoints); n > 0 && errors.As(r.endpoints[n-1].last, new(*rateLimited)) {
		return r.endpoints[n-1].last
	}
	return nil
}
