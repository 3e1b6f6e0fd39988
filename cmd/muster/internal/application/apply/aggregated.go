package apply

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime/schema"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// aggregated maps aggregated API versions to the names of their APIServices, in the cluster or in the
// manifests. Their objects are reachable only through the Kubernetes API, not through gRPC.
type aggregated map[schema.GroupVersion]string

// aggregatedIn lists the cluster's APIServices only if a manifest has a kind that is not served.
func (cfg Config) aggregatedIn(ctx context.Context, manifests []manifest.Manifest, served []sdk.Kind) aggregated {
	known := map[schema.GroupVersionKind]bool{}
	for _, k := range served {
		known[k.GroupVersionKind] = true
	}
	out, unknown := aggregated{}, false
	for _, m := range manifests {
		unknown = unknown || !known[m.GroupVersionKind]
		service := &apiregistrationv1.APIService{}
		if m.Group == apiregistrationv1.GroupName && json.Unmarshal(m.JSON, service) == nil {
			out.add(service)
		}
	}
	if !unknown {
		return nil
	}
	page, err := sdk.List[*apiregistrationv1.APIService](ctx, cfg.Client, sdk.ListOptions{})
	if err != nil {
		return out // The result only improves an error message.
	}
	for _, service := range page.Items {
		out.add(service)
	}
	return out
}

func (a aggregated) add(service *apiregistrationv1.APIService) {
	if service.Spec.Service != nil {
		a[schema.GroupVersion{Group: service.Spec.Group, Version: service.Spec.Version}] = service.Name
	}
}

// unknownKind explains why a kind is not served.
func (a aggregated) unknownKind(gvk schema.GroupVersionKind, served []sdk.Kind) error {
	if name, ok := a[gvk.GroupVersion()]; ok {
		return fmt.Errorf("%s is an aggregated API (APIService %s), which muster apply does not support: use kubectl apply", gvk.GroupVersion(), name)
	}
	return unknownKind(gvk, served)
}
