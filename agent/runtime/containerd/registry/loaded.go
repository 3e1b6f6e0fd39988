package registry

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/distribution/reference"
)

const (
	// loadedTimeout is how long a container's start is delayed if no server responds.
	loadedTimeout = 3 * time.Second
	// loadedHedge is how long one server may take before the next one is queried too.
	loadedHedge = 200 * time.Millisecond
)

// LoadedDigest returns the digest of a tag in the cluster's own registry. It is empty if the
// registry does not have the tag, or if no server responds. No other registry is queried.
func LoadedDigest(ctx context.Context, mirrors []Mirror, tag reference.NamedTagged) string {
	p := pull{Mirrors: mirrors, Wait: DefaultWait, failed: &failures{}}
	servers, _, err := p.servers(reference.Domain(tag))
	if err != nil {
		return "" // The pull reports it.
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithTimeout(ctx, loadedTimeout)
	defer cancel()
	results := make(chan resolution, len(servers))
	for started, failed := 0, 0; failed < len(servers); {
		if started < len(servers) {
			server := servers[started]
			requests.Go(func() { results <- resolve(ctx, server, tag) })
			started++
		}
		select {
		case r := <-results:
			if r.known {
				return r.digest // Tags are replicated, so every server gives the same response.
			}
			failed++
		case <-time.After(loadedHedge):
		}
	}
	return ""
}

type resolution struct {
	known  bool
	digest string
}

func resolve(ctx context.Context, server docker.RegistryHost, tag reference.NamedTagged) resolution {
	url := server.Scheme + "://" + server.Host + server.Path + "/" + reference.Path(tag) + "/manifests/" + tag.Tag()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
	if err != nil {
		return resolution{}
	}
	request.Close = true
	response, err := server.Client.Do(request)
	if err != nil {
		return resolution{}
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return resolution{true, response.Header.Get("Docker-Content-Digest")}
	}
	return resolution{known: response.StatusCode == http.StatusNotFound}
}
