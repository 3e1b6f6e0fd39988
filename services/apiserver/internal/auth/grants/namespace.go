package grants

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/text/shell"
)

// NamespaceGrant is a label or an annotation with which an administrator grants something in a namespace.
type NamespaceGrant struct {
	// Field is "labels" or "annotations", and Verb the kubectl command that sets it.
	Field, Verb string
	Key         string
	// Widens reports whether the value to grants anything that the value from does not. "" means that the key is absent.
	Widens func(from, to string) bool
}

// OfNamespaces returns the grants that a Namespace can have.
func OfNamespaces() []NamespaceGrant {
	return []NamespaceGrant{
		{Field: "labels", Verb: "label", Key: psaapi.EnforceLevelLabel, Widens: admitsMore},
		{Field: "annotations", Verb: "annotate", Key: ingressconfig.ShareBackendsKey, Widens: sharesMore},
	}
}

// admitsMore compares Pod Security levels. A namespace without a level admits more than baseline, because administrators
// may exceed that.
func admitsMore(from, to string) bool {
	order := []psaapi.Level{psaapi.LevelRestricted, psaapi.LevelBaseline, "", psaapi.LevelPrivileged}
	return slices.Index(order, psaapi.Level(to)) > slices.Index(order, psaapi.Level(from))
}

// sharesMore compares lists of namespaces.
func sharesMore(from, to string) bool {
	split := func(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
	shared := sets.New(split(from)...)
	return !shared.Has("*") && !shared.HasAll(split(to)...)
}

// Command returns the kubectl command that sets the grant.
func (g NamespaceGrant) Command(namespace, value string) string {
	change := g.Key + "=" + value
	if value == "" {
		change = g.Key + "-"
	}
	return shell.Join("kubectl", g.Verb, "namespace", namespace, "--overwrite", change)
}

// In returns the labels or the annotations that have the grant.
func (g NamespaceGrant) In(namespace *metav1.ObjectMeta) *map[string]string {
	if g.Field == "labels" {
		return &namespace.Labels
	}
	return &namespace.Annotations
}
