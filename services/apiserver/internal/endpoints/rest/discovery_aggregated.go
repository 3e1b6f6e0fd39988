package rest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"

	apidiscoveryv2 "k8s.io/api/apidiscovery/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const aggregatedType = typeJSON + ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"

// wantsAggregated reports whether the client prefers aggregated discovery.
func wantsAggregated(r *http.Request) bool {
	for _, c := range parseAccept(r.Header.Get("Accept")) {
		media := mediaOf(c)
		if _, ok := canonicalMedia(media); !ok {
			continue
		}
		if c.Params["as"] == "" {
			return false
		}
		if media == typeJSON && c.Params["g"] == apidiscoveryv2.GroupName && c.Params["v"] == "v2" && c.Params["as"] == "APIGroupDiscoveryList" {
			return true
		}
	}
	return false
}

func (d *discovery) aggregated(w http.ResponseWriter, r *http.Request, core bool) error {
	list := apidiscoveryv2.APIGroupDiscoveryList{
		Kind: "APIGroupDiscoveryList", APIVersion: apidiscoveryv2.SchemeGroupVersion.String()}
	for _, gv := range d.groupVersions() {
		if (gv.Group == "") != core {
			continue
		}
		version := d.discoverVersion(gv)
		if n := len(list.Items); n > 0 && list.Items[n-1].Name == gv.Group {
			list.Items[n-1].Versions = append(list.Items[n-1].Versions, version)
			continue
		}
		list.Items = append(list.Items, apidiscoveryv2.APIGroupDiscovery{
			Name: gv.Group, Versions: []apidiscoveryv2.APIVersionDiscovery{version},
		})
	}
	return writeAggregated(w, r, &list)
}

// writeAggregated sends a discovery document, unless the client has cached it.
func writeAggregated(w http.ResponseWriter, r *http.Request, list *apidiscoveryv2.APIGroupDiscoveryList) error {
	body, err := json.Marshal(list)
	if err != nil {
		return fmt.Errorf("encode discovery document: %w", err)
	}
	tag := fmt.Sprintf(`"%X"`, sha256.Sum256(body))
	w.Header().Set("Etag", tag)
	w.Header().Set("Cache-Control", "public")
	w.Header().Set("Vary", "Accept")
	if r.Header.Get("If-None-Match") == tag {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	w.Header().Set("Content-Type", aggregatedType)
	_, err = w.Write(append(body, '\n'))
	return err
}

func (d *discovery) discoverVersion(gv schema.GroupVersion) apidiscoveryv2.APIVersionDiscovery {
	if api := d.aggregation.Find(gv); api != nil {
		return api.Discover()
	}
	out := apidiscoveryv2.APIVersionDiscovery{Version: gv.Version, Freshness: apidiscoveryv2.DiscoveryFreshnessCurrent}
	if d.isExtension(gv) {
		out.Resources = aggregation.Discovered(d.extension.Resources(gv.Group))
		return out
	}
	for _, k := range d.kinds().Kinds() {
		if k.GVK.GroupVersion() == gv {
			out.Resources = append(out.Resources, discoverKind(k))
		}
	}
	return out
}

func discoverKind(k *registry.Kind) apidiscoveryv2.APIResourceDiscovery {
	scope := apidiscoveryv2.ScopeCluster
	if k.Namespaced {
		scope = apidiscoveryv2.ScopeNamespace
	}
	out := apidiscoveryv2.APIResourceDiscovery{
		Resource: k.Resource, ResponseKind: kindOf(k.GVK, k.GVK.GroupVersion()), Scope: scope, SingularResource: k.Singular,
		Verbs: k.Verbs, ShortNames: k.ShortNames, Categories: k.Categories,
	}
	for _, sub := range k.Subresources {
		out.Subresources = append(out.Subresources, apidiscoveryv2.APISubresourceDiscovery{
			Subresource: sub.Name, ResponseKind: kindOf(sub.GVK, k.GVK.GroupVersion()), Verbs: sub.Verbs,
		})
	}
	return out
}

// kindOf leaves the group and version empty where they are the resource's own, as
// Kubernetes does.
func kindOf(gvk schema.GroupVersionKind, of schema.GroupVersion) *metav1.GroupVersionKind {
	if gvk.GroupVersion() == of {
		return &metav1.GroupVersionKind{Kind: gvk.Kind}
	}
	return &metav1.GroupVersionKind{Group: gvk.Group, Version: gvk.Version, Kind: gvk.Kind}
}
