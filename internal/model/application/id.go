// Package application defines the record of an application: its owner, its objects and its revisions. An application is a Compose
// project, a target of a Git source, or a set of manifests that `muster apply --prune` tracks. Clients write the record, and
// the server adds only ConfinedAnnotation.
package application

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
)

const (
	// Label is on the ConfigMap of a record and on the Secret of its revisions. Its value is the Kind.
	Label = "muster.io/application-record"
	// RecordedKey is a key of the application's index. A client that keeps no record removes the key when it deploys.
	RecordedKey = "recorded"
	// RecordPrefix begins the name of every record.
	RecordPrefix = "muster-application."
	// ConfinedAnnotation is on the Secret of a record. It lists the keys whose last writer could not run pods in all
	// namespaces, separated by commas.
	ConfinedAnnotation = "muster.io/confined-revisions"
)

// Kind says which executor deploys an application.
type Kind string

// The kinds of applications.
const (
	Compose   Kind = "compose"
	Manifests Kind = "manifests"
)

// ID identifies an application. Name is the label of a Compose project, or the name of an inventory.
type ID struct {
	Namespace string
	Kind      Kind
	Name      string
}

// RecordName returns the name of the record's ConfigMap, and of the Secret with the contents of its revisions.
func (id ID) RecordName() string { return RecordPrefix + string(id.Kind) + "." + id.Name }

// IndexName returns the name of the ConfigMap that clients of every version write: a project's settings, or an inventory.
func (id ID) IndexName() string {
	if id.Kind == Compose {
		return "compose-" + id.Name
	}
	return "muster-inventory-" + id.Name
}

// ConfinedKeys returns the keys in a Secret's ConfinedAnnotation.
func ConfinedKeys(secret metav1.Object) []string {
	return strings.Split(secret.GetAnnotations()[ConfinedAnnotation], ",")
}

// IDOfRecord returns the application whose record is in a ConfigMap, or false.
func IDOfRecord(namespace, configMap string) (ID, bool) {
	rest, isRecord := strings.CutPrefix(configMap, RecordPrefix)
	kind, name, _ := strings.Cut(rest, ".")
	id := ID{Namespace: namespace, Kind: Kind(kind), Name: name}
	return id, isRecord && name != "" && (id.Kind == Compose || id.Kind == Manifests)
}

// IDOf returns the application that has deployed an object, or false.
func IDOf(o metav1.Object) (ID, bool) {
	namespace, name, isTracked := strings.Cut(o.GetAnnotations()[inventorymeta.Annotation], "/")
	if isTracked {
		return ID{Namespace: namespace, Kind: Manifests, Name: name}, true
	}
	return ID{Namespace: o.GetNamespace(), Kind: Compose, Name: o.GetLabels()[composemeta.ProjectLabel]}, composemeta.Managed(o)
}

// IDOfTarget returns the application of a target. namespace is that of the target's source.
func IDOfTarget(namespace string, t gitstatus.Target) ID {
	if t.Project != "" {
		return ID{Namespace: t.Namespace, Kind: Compose, Name: t.Project}
	}
	return ID{Namespace: namespace, Kind: Manifests, Name: t.Inventory}
}

// IsRecord reports whether a ConfigMap or a Secret is a part of a record.
func IsRecord(o metav1.Object) bool {
	return o.GetLabels()[Label] != "" && strings.HasPrefix(o.GetName(), RecordPrefix)
}
