package apply

import (
	"bytes"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// plan holds the operations that apply a set of manifests.
type plan struct {
	manifests    []manifest.Manifest
	operations   []sdk.Operation      // one for each manifest
	types        []string             // the type of each manifest
	first        []*sdk.Operation     // a takeover to run first, or nil; set by inspectExisting
	blocked      []error              // why the existing object cannot be updated, or nil; set by inspectExisting
	replacements map[int]*replacement // by manifest; set by inspectExisting
	rejected     []error              // manifests that are rejected without a request to the server
	postponed    []postponed          // manifests whose kind may be served soon
}

// plan defaults the manifests' namespaces and builds their operations. Identical duplicates, such as a
// Namespace at the top of several files, are applied once. expected reports whether an unserved kind is likely
// to appear; it may be nil.
func (cfg Config) plan(manifests []manifest.Manifest, served []sdk.Kind, expected func(schema.GroupVersionKind) bool) plan {
	kinds := map[schema.GroupVersionKind]sdk.Kind{}
	for _, k := range served {
		kinds[k.GroupVersionKind] = k
	}
	var p plan
	seen := map[string]manifest.Manifest{}
	for _, m := range manifests {
		k, ok := kinds[m.GroupVersionKind]
		if !ok {
			err := cfg.aggregatedAPIs.unknownKind(m.GroupVersionKind, served)
			if expected != nil && expected(m.GroupVersionKind) {
				p.postponed = append(p.postponed, postponed{m, err})
				continue
			}
			p.rejected = append(p.rejected, fmt.Errorf("%s (%s): %w", m, m.From, err))
			continue
		}
		if err := cfg.defaultNamespace(&m, k.Namespaced); err != nil {
			p.rejected = append(p.rejected, err)
			continue
		}
		name := k.Type + " " + m.Namespace + "/" + m.Name
		before, twice := seen[name]
		seen[name] = m
		switch {
		case twice && bytes.Equal(before.JSON, m.JSON):
			continue
		case twice && cfg.Atomic: // without Atomic the last one wins, as with kubectl
			p.rejected = append(p.rejected, fmt.Errorf("%s is defined twice with different content, in %s and in %s", inNamespace(m), before.From, m.From))
			continue
		}
		p.manifests = append(p.manifests, m)
		p.types = append(p.types, k.Type)
		p.operations = append(p.operations, sdk.ApplyTypeOp(k.Type, cfg.Manager, m.JSON, cfg.Options...))
	}
	return p
}

// defaultNamespace sets the namespace of a namespaced object that has none.
func (cfg Config) defaultNamespace(m *manifest.Manifest, namespaced bool) error {
	switch {
	case namespaced && m.Namespace == "":
		return m.SetNamespace(cfg.Namespace)
	case !namespaced && m.Namespace != "":
		return m.SetNamespace("") // Kubernetes ignores it on cluster-scoped objects
	}
	return nil
}
