// Package configrestart defines the annotation that restarts a workload's pods when their configuration changes,
// and the state that controllers record on those pods.
package configrestart

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Annotation enables restarts on a Deployment, DaemonSet or StatefulSet. Its value is "true", "false", or a list
// such as "configmap/a,secret/b".
const Annotation = "muster.io/restart-on-change"

// SecretType is the type of the Secret in which the controller records digests of a workload's configuration.
const SecretType = "muster.io/restart-on-change"

// SecretPrefix and the workload's UID form the name of that Secret.
const SecretPrefix = "restart-on-change-"

// The kinds of a Source.
const (
	ConfigMap = "configmap"
	Secret    = "secret"
)

// Source is a ConfigMap or Secret in the workload's namespace.
type Source struct{ Kind, Name string }

// String returns the source as Annotation lists it.
func (s Source) String() string { return s.Kind + "/" + s.Name }

// Selection is the sources whose changes restart pods. The zero value selects none.
type Selection struct {
	All    bool
	Listed []Source
}

// Enabled reports whether any source is selected.
func (s Selection) Enabled() bool { return s.All || len(s.Listed) > 0 }

// Has reports whether the source is selected. All omits the cluster's CA bundle, which admission adds to every pod.
func (s Selection) Has(source Source) bool {
	return (s.All && source != Source{ConfigMap, "kube-root-ca.crt"}) || slices.Contains(s.Listed, source)
}

// Parse parses a value of Annotation. The empty string, like an invalid value, selects nothing.
func Parse(value string) (s Selection, valid bool) {
	if value == "true" || value == "false" {
		return Selection{All: value == "true"}, true
	}
	for item := range strings.SplitSeq(value, ",") {
		kind, name, _ := strings.Cut(strings.TrimSpace(item), "/")
		if (kind != ConfigMap && kind != Secret) || len(validation.IsDNS1123Subdomain(name)) > 0 {
			return Selection{}, false
		}
		s.Listed = append(s.Listed, Source{kind, name})
	}
	return s, true
}

// Validate checks Annotation among the annotations of a Deployment, DaemonSet or StatefulSet.
func Validate(annotations map[string]string) field.ErrorList {
	value, ok := annotations[Annotation]
	if !ok {
		return nil
	}
	if _, valid := Parse(value); valid {
		return nil
	}
	return field.ErrorList{field.Invalid(field.NewPath("metadata", "annotations").Key(Annotation), value,
		`must be "true", "false", or a list such as "configmap/settings,secret/password"`)}
}
