package grants

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	psaapi "k8s.io/pod-security-admission/api"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/text/shell"
)

// Mark is a label or an annotation that grants something.
type Mark struct {
	// Field is "labels" or "annotations", and Verb the kubectl command that sets it.
	Field, Verb string
	Key         string
	// Widens reports whether the value to grants anything that the value from does not. "" means that the key is absent.
	Widens func(from, to string) bool
}

// MarksOf returns the marks that an object of a kind in the core API group can have.
func MarksOf(kind string) []Mark {
	sharing := Mark{Field: "annotations", Verb: "annotate", Key: ingressconfig.ShareBackendsKey, Widens: sharesMore}
	switch kind {
	case "Namespace":
		return []Mark{{Field: "labels", Verb: "label", Key: psaapi.EnforceLevelLabel, Widens: admitsMore}, sharing}
	case "Service":
		return []Mark{sharing}
	}
	return nil
}

// admitsMore compares Pod Security levels. A namespace without a level admits more than baseline, because administrators
// may exceed that.
func admitsMore(from, to string) bool {
	order := []psaapi.Level{psaapi.LevelRestricted, psaapi.LevelBaseline, "", psaapi.LevelPrivileged}
	return slices.Index(order, psaapi.Level(to)) > slices.Index(order, psaapi.Level(from))
}

// sharesMore compares lists of namespaces.
func sharesMore(from, to string) bool {
	shared := sets.New(backendgrant.Split(from)...)
	return !shared.Has("*") && !shared.HasAll(backendgrant.Split(to)...)
}

// Command returns the kubectl command that sets the mark on a Service, or on a Namespace if namespace is empty.
func (g Mark) Command(namespace, name, value string) string {
	change := g.Key + "=" + value
	if value == "" {
		change = g.Key + "-"
	}
	if namespace == "" {
		return shell.Join("kubectl", g.Verb, "namespace", name, "--overwrite", change)
	}
	return shell.Join("kubectl", g.Verb, "-n", namespace, "service", name, "--overwrite", change)
}

// In returns the labels or the annotations that have the mark.
func (g Mark) In(object *metav1.ObjectMeta) *map[string]string {
	if g.Field == "labels" {
		return &object.Labels
	}
	return &object.Annotations
}
