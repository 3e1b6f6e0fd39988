package poddata

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// AnnotationExpected lists Expected values in JSON. The restore of a cluster sets it on Namespaces, pods and
// PersistentVolumes, and new pods inherit it from their Namespace. On a Node, it lists the included directories in which
// a backup has found data.
const AnnotationExpected = "muster.io/expected-host-paths"

// Expected is a host path that had data. No pod starts where that data is missing.
type Expected struct {
	Path string `json:"path"`
	// Nodes had the path, which must still exist on them. Without Nodes, the machines are new, and the path must have
	// files on whichever node a pod runs.
	Nodes []string `json:"nodes,omitempty"`
	// Directory, on a Node, identifies the directory that had the data, if that is known. That directory may become empty.
	Directory string `json:"directory,omitempty"`
}

// UsedBy reports whether a mount is in the expected directory, or can write to it from above.
func (e Expected) UsedBy(l Location) bool {
	if l.Kind != HostPath {
		return false
	}
	writesFromAbove := l.Writable && !IsSystem(l.Path) && Within(e.Path, l.Path)
	return writesFromAbove || Within(l.Path, e.Path)
}

// ExpectedBy returns the value of an object's AnnotationExpected.
func ExpectedBy(obj metav1.Object) []Expected {
	var all []Expected
	if value := obj.GetAnnotations()[AnnotationExpected]; value != "" {
		_ = bounded.UnmarshalJSON([]byte(value), &all) // Only Muster writes a valid value.
	}
	return all
}

// SetExpected sets an object's AnnotationExpected, or removes it if there are no values.
func SetExpected(obj *metav1.ObjectMeta, all []Expected) {
	if len(all) == 0 {
		delete(obj.Annotations, AnnotationExpected)
		return
	}
	metav1.SetMetaDataAnnotation(obj, AnnotationExpected, EncodeExpected(all))
}

// Forget removes a path from an object's AnnotationExpected, and reports whether it was listed.
func Forget(obj *metav1.ObjectMeta, path string) bool {
	all := ExpectedBy(obj)
	remaining := slices.DeleteFunc(slices.Clone(all), func(e Expected) bool { return e.Path == path })
	SetExpected(obj, remaining)
	return len(remaining) < len(all)
}

// EncodeExpected returns a value for AnnotationExpected.
func EncodeExpected(all []Expected) string {
	value, _ := json.Marshal(all) // Strings can always be encoded.
	return string(value)
}

// Needed returns the values whose directories contain one of the host paths in mounts.
func Needed(all []Expected, mounts []Location) []Expected {
	return slices.DeleteFunc(slices.Clone(all), func(e Expected) bool {
		return !slices.ContainsFunc(mounts, func(l Location) bool { return l.Kind == HostPath && Within(l.Path, e.Path) })
	})
}
