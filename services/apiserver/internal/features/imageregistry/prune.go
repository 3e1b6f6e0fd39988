package imageregistry

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/unused"
)

// sweepTimeout limits the sweep of another server, and maxSweptBytes its response.
const (
	sweepTimeout  = 30 * time.Second
	maxSweptBytes = 64 << 10
)

// pruned is the response to a prune.
type pruned struct {
	// Removed counts the manifests by repository.
	Removed map[string]int        `json:"removed"`
	Kept    map[unused.Reason]int `json:"kept"`
	Servers []swept               `json:"servers"`
}

// servePrune removes the unused images, and sweeps all servers. A dry run measures only this server.
func (r *Registry) servePrune(w http.ResponseWriter, req *http.Request, _ target) error {
	ctx := req.Context()
	o := options{mode: unused.Prune, dryRun: req.URL.Query().Get("dryRun") == "true"}
	if req.URL.Query().Get("all") == "true" {
		o.mode = unused.All
	}
	if !peersAllowed(ctx) { // The calling server has already updated the state.
		return writeJSON(w, "application/json", r.reportSweep(ctx, o, nil))
	}
	plan, err := r.removeUnused(ctx, o)
	if err != nil {
		return err
	}
	out := pruned{Removed: map[string]int{}, Kept: plan.Kept}
	for _, image := range plan.Remove {
		out.Removed[image.Name]++
	}
	if o.dryRun {
		out.Servers = []swept{r.reportSweep(ctx, o, plan.Remove)}
	} else {
		out.Servers = r.sweepAll(ctx, o, req.URL.RequestURI())
	}
	return writeJSON(w, "application/json", out)
}

func (r *Registry) reportSweep(ctx context.Context, o options, removed []unused.Image) swept {
	result, err := r.sweep(ctx, o, removed)
	if err != nil {
		result.Error = err.Error()
	}
	return result
}

func (r *Registry) sweepAll(ctx context.Context, o options, path string) []swept {
	addresses := r.blobs.peers.list()
	results := make([]swept, 1+len(addresses))
	var sweeps sync.WaitGroup
	for i, address := range addresses {
		sweeps.Go(func() {
			result := &results[1+i]
			if err := r.blobs.peers.sweep(ctx, address, path, result); err != nil {
				*result = swept{Server: address, Error: fmt.Sprintf("the server does not respond, and frees the space when it is back: %v", err)}
			}
		})
	}
	results[0] = r.reportSweep(ctx, o, nil)
	sweeps.Wait()
	return results
}

func (p *peers) sweep(ctx context.Context, address, path string, result *swept) error {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	response, err := p.do(ctx, http.MethodDelete, address, path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxSweptBytes))
	if err != nil {
		return err
	}
	return bounded.UnmarshalJSON(body, result)
}

// serveUsage responds with the size of this server's files, and the number of images without a tag.
func (r *Registry) serveUsage(w http.ResponseWriter, _ *http.Request, _ target) error {
	files, err := r.store.files()
	if err != nil {
		return err
	}
	var size, untagged int64
	for _, f := range files {
		size += f.size
	}
	for _, image := range imagesIn(r.config.Replica.Store().View()) {
		if len(image.Tags) == 0 && !image.Push.Part {
			untagged++
		}
	}
	return writeJSON(w, "application/json", map[string]any{"server": r.config.Name, "size": size, "untagged": untagged})
}
