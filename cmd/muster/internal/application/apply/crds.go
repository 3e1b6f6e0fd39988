package apply

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// expectations are the kinds that will be served once the manifests are applied.
type expectations struct {
	defined map[schema.GroupVersionKind]defined
	custom  map[schema.GroupVersionKind]bool // kinds of the custom resources
}

// defined is a kind together with the name of the CRD that defines it.
type defined struct {
	by   string
	kind sdk.Kind
}

// definition holds the relevant fields of a CustomResourceDefinition.
type definition struct {
	Spec struct {
		Group string `json:"group"`
		Scope string `json:"scope"`
		Names struct {
			Kind string `json:"kind"`
		} `json:"names"`
		Versions []struct {
			Name   string `json:"name"`
			Served bool   `json:"served"`
		} `json:"versions"`
	} `json:"spec"`
}

func isCRD(m manifest.Manifest) bool { return m.Kind == "CustomResourceDefinition" }

func expectationsOf(manifests []manifest.Manifest) expectations {
	e := expectations{defined: map[schema.GroupVersionKind]defined{}, custom: map[schema.GroupVersionKind]bool{}}
	for _, m := range manifests {
		if m.Custom() {
			e.custom[m.GroupVersionKind] = true
		}
		var d definition
		if !isCRD(m) || json.Unmarshal(m.JSON, &d) != nil {
			continue // the server reports an invalid CRD
		}
		for _, v := range d.Spec.Versions {
			if !v.Served {
				continue
			}
			gvk := schema.GroupVersionKind{Group: d.Spec.Group, Version: v.Name, Kind: d.Spec.Names.Kind}
			e.defined[gvk] = defined{m.Name, sdk.Kind{Type: sdk.CustomType(gvk), GroupVersionKind: gvk, Namespaced: d.Spec.Scope == "Namespaced"}}
		}
	}
	return e
}

// domain returns the suffix that a project's API groups share, such as gatekeeper.sh for
// constraints.gatekeeper.sh. It does not shorten groups under k8s.io, which many projects share.
func domain(group string) string {
	labels := strings.Split(group, ".")
	if strings.HasSuffix(group, "k8s.io") || len(labels) < 2 {
		return group
	}
	return strings.Join(labels[len(labels)-2:], ".")
}

// dropCRD forgets the kinds of a rejected CRD.
func (e expectations) dropCRD(m manifest.Manifest) {
	maps.DeleteFunc(e.defined, func(_ schema.GroupVersionKind, d defined) bool { return isCRD(m) && d.by == m.Name })
}

// with returns the kinds that are served once all CRDs are stored.
func (e expectations) with(served []sdk.Kind) []sdk.Kind {
	out := slices.Clone(served)
	for _, d := range e.defined {
		out = append(out, d.kind)
	}
	return out
}

// expects reports whether an unserved kind is likely to appear. That is the case if the manifests contain its
// CRD, or a custom resource whose operator may create the CRD, as KubeVirt and Gatekeeper do. A likely typo of
// another kind in the group does not count.
func (e expectations) expects(gvk schema.GroupVersionKind, served []sdk.Kind) bool {
	if _, ok := e.defined[gvk]; ok {
		return true
	}
	operated := slices.ContainsFunc(served, func(k sdk.Kind) bool {
		return e.custom[k.GroupVersionKind] && domain(k.Group) == domain(gvk.Group)
	})
	return operated && len(nearKinds(gvk.Kind, inGroup(gvk.Group, served))) == 0
}

func inGroup(group string, served []sdk.Kind) []sdk.Kind {
	return slices.DeleteFunc(slices.Clone(served), func(k sdk.Kind) bool { return k.Group != group })
}
