package rest

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/openapi"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// discovery describes the served APIs, in the discovery and OpenAPI documents.
type discovery struct {
	kinds       func() *registry.Table
	aggregation *aggregation.Aggregator
	extension   Extension
	schemas     atomic.Pointer[schemas]
}

func newDiscovery(cfg Config, gitVersion string) *discovery {
	d := &discovery{kinds: cfg.Objects.Kinds, aggregation: cfg.Aggregation, extension: cfg.Extension}
	kinds := d.kinds()
	d.schemas.Store(&schemas{kinds, nil, openapi.NewCache(kinds.Kinds(), gitVersion)})
	return d
}

// schemas are the OpenAPI documents for a kind table and the aggregated APIs.
type schemas struct {
	of     *registry.Table
	others []*openapi.Aggregated
	cache  *openapi.Cache
}

// openAPICache returns the OpenAPI documents for the currently served kinds.
func (d *discovery) openAPICache() *openapi.Cache {
	now, kinds, others := d.schemas.Load(), d.kinds(), d.aggregation.Documents()
	if now.of != kinds || !slices.Equal(now.others, others) {
		now = &schemas{kinds, others, now.cache.With(kinds.Kinds(), others)}
		d.schemas.Store(now)
	}
	return now.cache
}

// serveDocuments serves the discovery and OpenAPI documents. It returns false for other paths.
func (d *discovery) serveDocuments(w http.ResponseWriter, r *http.Request) (bool, error) {
	path := strings.TrimSuffix(r.URL.Path, "/")
	switch {
	case path == "":
		return true, writeJSON(w, http.StatusOK, metav1.RootPaths{Paths: d.paths()})
	case path == "/api":
		if wantsAggregated(r) {
			return true, d.aggregated(w, r, true)
		}
		return true, writeDocument(w, r, &metav1.APIVersions{
			Kind: "APIVersions", APIVersion: "v1", Versions: []string{"v1"},
			ServerAddressByClientCIDRs: []metav1.ServerAddressByClientCIDR{{ClientCIDR: "0.0.0.0/0", ServerAddress: r.Host}},
		})
	case path == "/apis":
		if wantsAggregated(r) {
			return true, d.aggregated(w, r, false)
		}
		list := &metav1.APIGroupList{Kind: "APIGroupList", APIVersion: "v1"}
		for _, g := range d.groups() {
			list.Groups = append(list.Groups, *g)
		}
		return true, writeDocument(w, r, list)
	case strings.HasPrefix(path, "/apis/") && strings.Count(path, "/") == 2:
		return true, d.group(w, r, strings.TrimPrefix(path, "/apis/"))
	case strings.HasPrefix(path, "/openapi/"):
		d.openAPICache().ServeHTTP(w, r)
		return true, nil
	}
	return false, nil
}

// groupVersions returns all local and aggregated group versions, in order of preference.
func (d *discovery) groupVersions() []schema.GroupVersion {
	defined := map[schema.GroupVersion]bool{} // true for CRDs and aggregated APIs
	for _, k := range d.kinds().Kinds() {
		gv := k.GVK.GroupVersion()
		defined[gv] = k.DefinedBy != ""
	}
	for _, gv := range d.extensionVersions() {
		if d.isExtension(gv) {
			defined[gv] = false
		}
	}
	for _, api := range d.aggregation.APIs() {
		defined[api.Version()] = true
	}
	out := slices.Collect(maps.Keys(defined))
	d.aggregation.Sort(out, func(gv schema.GroupVersion) bool { return defined[gv] })
	return out
}

func (d *discovery) groups() []*metav1.APIGroup {
	var out []*metav1.APIGroup
	for _, gv := range d.groupVersions() {
		if gv.Group == "" {
			continue
		}
		served := metav1.GroupVersionForDiscovery{GroupVersion: gv.String(), Version: gv.Version}
		if n := len(out); n > 0 && out[n-1].Name == gv.Group {
			out[n-1].Versions = append(out[n-1].Versions, served)
			continue
		}
		out = append(out, &metav1.APIGroup{Name: gv.Group, Versions: []metav1.GroupVersionForDiscovery{served}, PreferredVersion: served})
	}
	return out
}

func (d *discovery) group(w http.ResponseWriter, r *http.Request, name string) error {
	for _, g := range d.groups() {
		if g.Name == name {
			g.TypeMeta = metav1.TypeMeta{Kind: "APIGroup", APIVersion: "v1"}
			return writeDocument(w, r, g)
		}
	}
	return notFound()
}

func (d *discovery) resourceList(w http.ResponseWriter, r *http.Request, gv schema.GroupVersion) error {
	list := &metav1.APIResourceList{Kind: "APIResourceList", APIVersion: "v1", GroupVersion: gv.String()}
	builtIn := false
	for _, k := range d.kinds().Kinds() {
		if k.GVK.GroupVersion() == gv {
			list.APIResources = append(list.APIResources, resourcesOf(k)...)
			builtIn = k.DefinedBy == ""
		}
	}
	if builtIn { // Kubernetes does not sort custom resources.
		slices.SortFunc(list.APIResources, func(a, b metav1.APIResource) int { return strings.Compare(a.Name, b.Name) })
	}
	if d.isExtension(gv) {
		list.APIResources = d.extension.Resources(gv.Group)
	}
	if len(list.APIResources) == 0 {
		return notFound()
	}
	return writeDocument(w, r, list)
}

// resourcesOf describes a kind and its subresources.
func resourcesOf(k *registry.Kind) []metav1.APIResource {
	out := []metav1.APIResource{{
		Name: k.Resource, SingularName: k.Singular, Namespaced: k.Namespaced, Kind: k.GVK.Kind,
		Verbs: k.Verbs, ShortNames: k.ShortNames, Categories: k.Categories, StorageVersionHash: storageVersionHash(k),
	}}
	for _, sub := range k.Subresources {
		res := metav1.APIResource{Name: k.Resource + "/" + sub.Name, Namespaced: k.Namespaced, Kind: sub.GVK.Kind, Verbs: sub.Verbs}
		if sub.GVK.GroupVersion() != k.GVK.GroupVersion() {
			res.Group, res.Version = sub.GVK.Group, sub.GVK.Version
		}
		out = append(out, res)
	}
	return out
}

// storageVersionHash changes with a kind's storage version, so that a client can migrate the stored objects.
func storageVersionHash(k *registry.Kind) string {
	switch {
	case !slices.Contains(k.Verbs, "watch"): // The kind is not stored.
		return ""
	case k.Conversion != nil:
		k = k.Conversion.Stored
	case k.Stored != nil:
		k = k.Stored.Kind
	}
	sum := sha256.Sum256([]byte(k.GVK.Group + "/" + k.GVK.Version + "/" + k.GVK.Kind))
	return base64.StdEncoding.EncodeToString(sum[:8])
}

func (d *discovery) paths() []string {
	out := []string{"/api", "/api/v1", "/apis", "/healthz", "/livez", "/openapi/v2", "/openapi/v3", "/readyz", "/version"}
	for _, gv := range d.groupVersions() {
		if gv.Group != "" {
			out = append(out, "/apis/"+gv.Group, "/apis/"+gv.String())
		}
	}
	slices.Sort(out)
	return out
}

// document is a discovery document, which has a type and both encodings.
type document interface {
	marshaler
	GetObjectKind() schema.ObjectKind
}

func writeDocument(w http.ResponseWriter, r *http.Request, doc document) error {
	f, err := negotiate(r, false)
	if err != nil {
		return err
	}
	f.as = asWhole
	body, err := marshal(f, doc, doc.GetObjectKind().GroupVersionKind())
	if err != nil {
		return err
	}
	return write(w, r, http.StatusOK, f, body)
}
