package compose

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
func (d *deployment) architectures() []string {
	counts := map[string]int{}
	for _, node := range d.nodes {
		counts[node.Labels[corev1.LabelArchStable]]++
	}
	delete(counts, "")
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
}

// pinArchitecture keeps built images off the nodes that cannot run them.
func (d *deployment) pinArchitecture() {
	architectures := d.architectures()
	for name, config := range d.file.Services {
		if config.Build != nil && config.Platform == "" && len(architectures) > 1 {
			config.Platform = "linux/" + architectures[0]
			d.file.Services[name] = config
		}
	}
}

// platform returns that of the nodes, or that of a server if the user may not list nodes. It is "" if both are unknown.
func (d *deployment) platform(ctx context.Context) string {
	if architectures := d.architectures(); len(architectures) > 0 {
		return "linux/" + architectures[0]
	}
	client, err := d.Access.HTTPClient(ctx)
	if err != nil {
		return ""
	}
	client = &http.Client{Transport: client.Transport, Timeout: grpccall.Timeout}
	response, err := client.Get(strings.TrimSuffix(d.Access.Server, "/") + "/version")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var version struct{ Platform string }
	_ = json.NewDecoder(response.Body).Decode(&version)
	return version.Platform
}
