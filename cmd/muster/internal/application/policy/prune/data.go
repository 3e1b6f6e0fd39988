package prune

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Risk says why the deletion of an object could destroy data.
func (n Namespace) Risk(o Object) Verdict {
	dependents := n.Dependents(o)
	return cmp.Or(riskToDependents(dependents), riskOfKind(o), n.riskToPods(o, dependents), riskToKeys(o), n.unknownRisk())
}

func riskOfKind(o Object) Verdict {
	switch {
	case o.is("Namespace"):
		return because(Stateful, "its deletion also deletes everything in it, including PVCs")
	case o.is("CustomResourceDefinition.apiextensions.k8s.io"):
		return because(Stateful, "its deletion also deletes its custom resources in all namespaces")
	case o.is("PersistentVolumeClaim", "PersistentVolume"):
		return because(Stateful, "its deletion can delete the volume's data")
	case !IsStateless(o.Kind):
		return because(Stateful, "objects of the kind %s can have data or users that the manifests do not show", o.Kind.Kind)
	}
	return Verdict{}
}

func riskToDependents(dependents []Object) Verdict {
	for _, d := range dependents {
		isIndependent := metav1.GetControllerOfNoCopy(d) == nil // No controller would create it again.
		hasData := d.is("PersistentVolumeClaim", "StatefulSet.apps", "VolumeSnapshot."+volumebinding.SnapshotGroup)
		if hasData || (isIndependent && (d.isCustom() || d.is("Secret") || IsKept(d))) {
			return because(HasData, "its deletion also deletes %s, which it owns", d)
		}
	}
	return Verdict{}
}

func (n Namespace) riskToPods(o Object, dependents []Object) Verdict {
	for _, d := range append([]Object{o}, dependents...) {
		pod, ok := d.Object.(*corev1.Pod)
		if !ok {
			continue
		}
		// Jobs often run the client in a database's image.
		if pod.Spec.RestartPolicy == corev1.RestartPolicyAlways && imagevolume.AnyTemporary(pod) {
			return because(HasData, "the files in a VOLUME of its image exist only in %s", d)
		}
		for _, other := range n.Objects {
			if claim, ok := other.Object.(*corev1.PersistentVolumeClaim); ok && volumebinding.Holds(pod, claim) {
				return because(HasData, "%s keeps the data of the deleted %s", d, other)
			}
		}
	}
	return Verdict{}
}

// riskToKeys finds what an application or a user has added to a Secret or a ConfigMap, such as a generated password.
func riskToKeys(o Object) Verdict {
	var keys []string
	switch typed := o.Object.(type) {
	case *corev1.Secret:
		if typed.Type != corev1.SecretTypeServiceAccountToken {
			keys = slices.Sorted(maps.Keys(typed.Data))
		}
	case *corev1.ConfigMap:
		keys = slices.Concat(slices.Sorted(maps.Keys(typed.Data)), slices.Sorted(maps.Keys(typed.BinaryData)))
	}
	for _, key := range keys {
		if writer := foreignWriter(o, key); writer != "" {
			return because(HasData, "its key %s was written by %s, and not by the manifests", key, writer)
		}
	}
	return Verdict{}
}

// foreignWriter returns the field manager of a key, or "" if the key is from the manifest. A manifest's stringData
// does not count: its manager keeps that field when another client overwrites the key in data.
func foreignWriter(o Object, key string) (writer string) {
	for _, entry := range o.GetManagedFields() {
		if !Manages(entry, "data", key) && !Manages(entry, "binaryData", key) {
			continue
		}
		if Manages(entry, "metadata", "annotations", inventorymeta.Annotation) {
			return ""
		}
		writer = entry.Manager
	}
	return writer
}

// Manages reports whether an entry of managedFields has a nested field.
func Manages(entry metav1.ManagedFieldsEntry, path ...string) bool {
	raw, _ := json.Marshal(entry.FieldsV1) // The server has validated it.
	for _, name := range path {
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(raw, &fields); err != nil {
			return false
		}
		raw = fields["f:"+name]
	}
	return raw != nil
}

func (n Namespace) unknownRisk() Verdict {
	if len(n.Unreadable) == 0 {
		return Verdict{}
	}
	return because(Unverified, "the check for data needs permission to list %s", strings.Join(n.Unreadable, ", "))
}

// riskToHostData holds the last workload that uses a host path. The files would stay, but nothing would record their node.
func riskToHostData(o Object, declared []Object) Verdict {
	if !IsWorkload(o.Kind) {
		return Verdict{}
	}
	for _, path := range hostDataOf(o) {
		if !slices.ContainsFunc(declared, func(other Object) bool { return slices.Contains(hostDataOf(other), path) }) {
			return because(HasData, "it keeps data in the host path %s", path)
		}
	}
	return Verdict{}
}

func hostDataOf(o Object) []string {
	template := o.Template()
	if template == nil {
		return nil
	}
	return poddata.HostData(&template.Spec, o.is("DaemonSet.apps"))
}
