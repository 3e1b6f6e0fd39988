// Package translate converts Gateway API objects into proxy configuration and status updates. It has no
// client and no clock, and does not modify its input.
//
// Routes are numerous and change often, so they are translated incrementally. The other objects are few and
// may affect any route, so a change to them causes a full translation.
package translate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Object is a Gateway API object.
type Object interface {
	metav1.Object
	runtime.Object
}

// Cluster is the input of a translation.
type Cluster struct {
	// Objects holds all Gateway API objects, in any order.
	Objects []Object
	// Releases maps each kind that is served in v1 to the release of its CRD, such as v1.6.3, or to "".
	Releases map[string]string
	// Disabled rejects all of Muster's GatewayClasses.
	Disabled bool
	// Parsed is the cache of the previous translation, if any.
	Parsed Parsed
	// Grants is the rule for endpoints in other namespaces, or nil if routes may use all endpoints.
	Grants *backendgrant.Rule
	// These functions look up referenced objects, or return nil. Namespace is called with the namespace "".
	Service   func(namespace, name string) *corev1.Service
	Secret    func(namespace, name string) *corev1.Secret
	ConfigMap func(namespace, name string) *corev1.ConfigMap
	Namespace func(namespace, name string) *corev1.Namespace
}

// Translation is the result of translating a cluster's objects.
type Translation struct {
	cluster  Cluster
	classes  map[string]*gatewayv1.GatewayClass // Muster's
	gateways []*gateway                         // of those classes
	parents  map[reference]*parent
	// others are the GatewayClasses, Gateways and ListenerSets that Muster does not serve.
	others   map[reference]Object
	parsed   Parsed
	grants   map[string][]*gatewayv1.ReferenceGrant // by namespace
	policies map[reference]*policy
	targets  map[types.NamespacedName][]target // of policies, by Service, the oldest first

	routes map[reference]*route
	// dirty holds the routes whose status may be outdated, and warned the routes with warnings.
	dirty, warned map[*route]bool
	// users holds, for each Service and Namespace, the objects that have ever looked it up.
	users map[reference]map[reference]bool
}

// Translate translates all objects.
func Translate(c Cluster) *Translation {
	t := &Translation{
		cluster: c, parsed: Parsed{}, classes: map[string]*gatewayv1.GatewayClass{}, parents: map[reference]*parent{},
		grants: map[string][]*gatewayv1.ReferenceGrant{}, targets: map[types.NamespacedName][]target{},
		others: map[reference]Object{}, policies: map[reference]*policy{}, routes: map[reference]*route{},
		dirty: map[*route]bool{}, warned: map[*route]bool{}, users: map[reference]map[reference]bool{},
	}
	// The older object wins every conflict.
	objects := byAge(c.Objects)
	each(objects, t.addClass)
	each(objects, func(g *gatewayv1.ReferenceGrant) { t.grants[g.Namespace] = append(t.grants[g.Namespace], g) })
	each(objects, t.addPolicy)
	each(objects, t.addGateway)
	each(objects, t.addListenerSet)
	each(objects, t.addRoute)
	return t
}

func each[T Object](objects []Object, do func(T)) {
	for _, obj := range objects {
		if one, ok := obj.(T); ok {
			do(one)
		}
	}
}

// age orders objects by creation time, and then by "namespace/name".
type age struct {
	born int64
	key  string
}

func ageOf(obj metav1.Object) age {
	return age{obj.GetCreationTimestamp().Unix(), obj.GetNamespace() + "/" + obj.GetName()}
}

func (a age) compare(b age) int {
	if a.born != b.born {
		return cmp.Compare(a.born, b.born)
	}
	return cmp.Compare(a.key, b.key)
}

func byAge(objects []Object) []Object {
	type aged struct {
		Object
		age
	}
	all := make([]aged, len(objects))
	for i, obj := range objects {
		all[i] = aged{obj, ageOf(obj)}
	}
	slices.SortFunc(all, func(a, b aged) int { return a.compare(b.age) })
	out := make([]Object, len(all))
	for i, a := range all {
		out[i] = a.Object
	}
	return out
}

// Shards returns the configuration by frontend, and then by a name that is unique in the frontend. The first
// call returns all shards. Later calls return those that ApplyChanges has touched since, with nil for a
// deleted shard.
func (t *Translation) Shards() map[string]map[string]*ingressconfig.Shard {
	out := map[string]map[string]*ingressconfig.Shard{}
	for _, g := range t.gateways {
		out[g.frontend], g.touched = g.shards(), map[string]bool{}
	}
	return out
}

// Ports returns the ports that each Gateway's frontend needs, by frontend name.
func (t *Translation) Ports() map[string][]Port {
	out := map[string][]Port{}
	for _, g := range t.gateways {
		out[g.frontend] = slices.Collect(maps.Keys(g.ports))
	}
	return out
}

// Listening returns Muster's accepted Gateways, and the ListenerSets that they allow.
func (t *Translation) Listening() (gateways []*gatewayv1.Gateway, sets []*gatewayv1.ListenerSet) {
	for _, g := range t.gateways {
		if g.rejected == nil {
			gateways = append(gateways, g.Gateway)
		}
		for _, p := range g.sets {
			if p.rejected == nil {
				sets = append(sets, p.set)
			}
		}
	}
	return gateways, sets
}

// Frontend is the observed state of a Gateway's frontend.
type Frontend struct {
	// Addresses are IP addresses or host names.
	Addresses []string
	// Waiting says why clients are not served yet. It is empty once they are.
	Waiting string
	// PortTaken is set if the cause is a port that another Service has.
	PortTaken bool
	// Open lists the ports that are served in spite of Waiting.
	Open []Port
}

// Updates returns corrected copies of the objects whose status is outdated. frontends has the same keys as
// the result of Ports. An update that is not written is returned again.
func (t *Translation) Updates(frontends map[string]Frontend, now time.Time) []Object {
	u := &updates{now: metav1.NewTime(now.Truncate(time.Second))}
	for _, class := range t.classes {
		u.class(class, t.classFault(class), t.cluster.Releases)
	}
	for _, g := range t.gateways {
		u.gateway(g, frontends[g.frontend])
	}
	for _, obj := range t.others {
		u.disown(obj)
	}
	for r := range t.dirty {
		if !u.route(r) {
			delete(t.dirty, r)
		}
	}
	for _, p := range t.policies {
		u.policy(p)
	}
	return u.objects
}
