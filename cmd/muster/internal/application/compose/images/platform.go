package images

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
)

// architectures returns those of the nodes, the most common first.
func (p *Provider) architectures() []string {
	counts := map[string]int{}
	for _, node := range p.Nodes {
		counts[node.Labels[corev1.LabelArchStable]]++
	}
	delete(counts, "")
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
}

// PinArchitecture keeps built images off the nodes that cannot run them.
func (p *Provider) PinArchitecture() {
	architectures := p.architectures()
	for name, config := range p.File.Services {
		if config.Build != nil && config.Platform == "" && len(architectures) > 1 {
			config.Platform = "linux/" + architectures[0]
			p.File.Services[name] = config
		}
	}
}

// platform returns that of the nodes, or that of a server if the user may not list nodes. It is "" if both are unknown.
func (p *Provider) platform(ctx context.Context) string {
	if architectures := p.architectures(); len(architectures) > 0 {
		return "linux/" + architectures[0]
	}
	client, err := p.Access.HTTPClient(ctx)
	if err != nil {
		return ""
	}
	client = &http.Client{Transport: client.Transport, Timeout: grpccall.Timeout}
	response, err := client.Get(strings.TrimSuffix(p.Access.Server, "/") + "/version")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var version struct{ Platform string }
	_ = json.NewDecoder(response.Body).Decode(&version)
	return version.Platform
}
