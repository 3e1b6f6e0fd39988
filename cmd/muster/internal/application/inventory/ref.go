package inventory

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// Ref identifies an object in all API versions.
type Ref struct {
	Group     string `json:"group,omitempty"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// String names the object as in "deployment.apps/web in namespace shop".
func (r Ref) String() string {
	name := strings.ToLower(r.groupKind().String()) + "/" + r.Name
	if r.Namespace == "" {
		return name
	}
	return name + " in namespace " + r.Namespace
}

func (r Ref) groupKind() schema.GroupKind { return schema.GroupKind{Group: r.Group, Kind: r.Kind} }

func (r Ref) compare(o Ref) int {
	return cmp.Or(cmp.Compare(r.Namespace, o.Namespace), cmp.Compare(r.Kind, o.Kind), cmp.Compare(r.Group, o.Group), cmp.Compare(r.Name, o.Name))
}

func refOf(o prune.Object) Ref { return Ref{o.Kind.Group, o.Kind.Kind, o.GetNamespace(), o.GetName()} }

// Set has the objects that manifests declare. Only the cluster knows which kinds are namespaced, so every Ref in a Set
// has a namespace, which is ignored for cluster-scoped kinds.
type Set = sets.Set[Ref]

// Declare returns the objects of manifests whose default namespace is given. It omits hooks with generated names.
func Declare(manifests []manifest.Manifest, namespace string) Set {
	declared := Set{}
	for _, m := range manifests {
		if m.Prefix == "" {
			declared.Insert(Ref{m.Group, m.Kind, cmp.Or(m.Namespace, namespace), m.Name})
		}
	}
	return declared
}

func digestOf(declared Set) string {
	sum := sha256.New()
	for _, r := range slices.SortedFunc(maps.Keys(declared), Ref.compare) {
		_, _ = fmt.Fprintf(sum, "%q%q%q%q", r.Group, r.Kind, r.Namespace, r.Name)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
