package imageregistry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/internal/transport/minrate"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// localHeader restricts a request to the receiving server's disk.
const localHeader = "Muster-Local"

// shortTimeout limits small requests to one server, so that a dead server does not delay a pull. A blob may
// take as long as data keeps arriving.
const shortTimeout = 2 * time.Second

// errUnreachable means that a server has not said whether it has some content.
var errUnreachable = errors.New("query server")

type localKey struct{}

func withoutPeers(ctx context.Context) context.Context {
	return context.WithValue(ctx, localKey{}, true)
}

func peersAllowed(ctx context.Context) bool { return ctx.Value(localKey{}) == nil }

// The minimum transfer rate when fetching from a server: minBytes per minBytesTime.
const (
	minBytes     = 64 << 10
	minBytesTime = 30 * time.Second
)

// peers are the other servers.
type peers struct {
	list func() []string
	// client abandons a server that stalls.
	client *http.Client
	// uploads has no timeout, because it proxies at the client's pace.
	uploads *http.Client
}

func newPeers(list func() []string, client *http.Client) *peers {
	bounded := *client
	bounded.Transport = &minrate.Transport{Next: cmp.Or(client.Transport, http.DefaultTransport), Wait: minBytesTime, Bytes: minBytes}
	return &peers{list: list, client: &bounded, uploads: client}
}

// blob stores a blob from the first server that has it.
func (p *peers) blob(ctx context.Context, name string, d digest.Digest, into store) error {
	return p.each(func(address string) error {
		response, err := p.do(ctx, http.MethodGet, address, "/v2/"+name+"/blobs/"+d.String())
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return into.take(response.Body, d)
	})
}

// manifest returns a manifest by its digest, from the first server that has it.
func (p *peers) manifest(ctx context.Context, name string, d digest.Digest) (found manifest, err error) {
	err = p.each(func(address string) error {
		ctx, cancel := context.WithTimeout(ctx, shortTimeout)
		defer cancel()
		response, err := p.do(ctx, http.MethodGet, address, "/v2/"+name+"/manifests/"+d.String())
		if err != nil {
			return err
		}
		defer response.Body.Close()
		content, err := io.ReadAll(io.LimitReader(response.Body, maxManifest+1))
		if err != nil {
			return err
		}
		found, err = newManifest(content, response.Header.Get("Content-Type"), d)
		return err
	})
	return found, err
}

// each tries the servers in turn until one succeeds.
func (p *peers) each(ask func(address string) error) error {
	var failures []error
	for _, address := range p.list() {
		err := ask(address)
		if err == nil {
			return nil
		}
		if errors.Is(err, replica.ErrDiskFull) {
			return err // the local disk is full, so no other server helps
		}
		if !errors.Is(err, errNotFound) {
			failures = append(failures, fmt.Errorf("%w %s: %v", errUnreachable, address, err)) //nolint:errorlint // It is not the client's error.
		}
	}
	// An unreachable server may have it, but an unknown image is the common case, and the client retries
	// either way.
	return errors.Join(append(failures, errNotFound)...)
}

// leased reports whether a server says that a repository has a lease on a blob.
func (p *peers) leased(ctx context.Context, name string, d digest.Digest) bool {
	return p.each(func(address string) error {
		ctx, cancel := context.WithTimeout(ctx, shortTimeout)
		defer cancel()
		response, err := p.request(ctx, http.MethodHead, address, "/v2/"+name+"/blobs/"+d.String(), localHeader, leaseHeader)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}) == nil
}

// uploading returns the address of the server that holds an upload, or "".
func (p *peers) uploading(ctx context.Context, to target) string {
	for _, address := range p.list() {
		ctx, cancel := context.WithTimeout(ctx, shortTimeout)
		response, err := p.do(ctx, http.MethodGet, address, "/v2/"+to.name+"/blobs/uploads/"+to.reference)
		cancel()
		if err == nil {
			_ = response.Body.Close()
			return address
		}
	}
	return ""
}

// remove deletes the content at path from all servers, or returns errNotFound. An unreachable server keeps
// its copy.
func (p *peers) remove(ctx context.Context, path string) error {
	result := errNotFound
	for _, address := range p.list() {
		ctx, cancel := context.WithTimeout(ctx, shortTimeout)
		response, err := p.do(ctx, http.MethodDelete, address, path)
		cancel()
		if err == nil {
			_ = response.Body.Close()
		}
		if known := (*registryError)(nil); errors.As(err, &known) {
			return err
		}
		if err == nil {
			result = nil
		}
	}
	return result
}

// do sends a request that is restricted to the other server's disk.
func (p *peers) do(ctx context.Context, method, address, path string) (*http.Response, error) {
	return p.request(ctx, method, address, path, localHeader)
}

func (p *peers) request(ctx context.Context, method, address, path string, headers ...string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	for _, name := range headers {
		req.Header.Set(name, "1")
	}
	response, err := p.client.Do(req)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusOK, http.StatusAccepted, http.StatusNoContent:
		return response, nil
	case http.StatusNotFound:
		err = errNotFound
	case http.StatusConflict:
		err = newError(http.StatusConflict, "DENIED", "server %s has an image that refers to this content: delete the image first", address)
	default:
		err = fmt.Errorf("%s: %s", path, response.Status)
	}
	_ = response.Body.Close()
	return nil, err
}
