package hostpaths

import (
	"encoding/json"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// AnnotationOriginal lists OwnedPath values in JSON. A restore sets it on the Namespace of a copy, and admission then
// rejects the pods of that namespace that can write to one of the paths.
const AnnotationOriginal = "muster.io/original-paths"

// OwnedPath is a host path or an NFS export that the workloads of a namespace can write to.
type OwnedPath struct {
	Namespace string `json:"namespace"`
	// Server is the NFS server. It is empty for a host path.
	Server string `json:"server,omitempty"`
	Path   string `json:"path"`
}

// Location returns the storage that the path names.
func (p OwnedPath) Location() poddata.Location {
	if p.Server != "" {
		return poddata.Location{Kind: poddata.NFS, Name: p.Server, Path: p.Path}
	}
	return poddata.Location{Kind: poddata.HostPath, Path: p.Path}
}

// String names the path in messages.
func (p OwnedPath) String() string {
	if p.Server != "" {
		return "the NFS export " + p.Server + ":" + p.Path
	}
	return "the host path " + p.Path
}

// ReachedBy reports whether a writer of a location is meant to change the path's files. A log collector or a debugging
// pod that mounts a system directory, such as /, is not.
func (p OwnedPath) ReachedBy(l poddata.Location) bool {
	return !isSystem(l) && !isSystem(p.Location()) && p.Location().Overlaps(l)
}

func isSystem(l poddata.Location) bool { return l.Kind == poddata.HostPath && poddata.IsSystem(l.Path) }

// OriginalPaths returns the value of a Namespace's AnnotationOriginal.
func OriginalPaths(namespace metav1.Object) []OwnedPath {
	var paths []OwnedPath
	if value := namespace.GetAnnotations()[AnnotationOriginal]; value != "" {
		_ = bounded.UnmarshalJSON([]byte(value), &paths) // An invalid value has the effect of a removed one.
	}
	return paths
}

// maxOriginalBytes is a quarter of the limit on an object's annotations.
const maxOriginalBytes = 64 << 10

// FitOriginalPaths returns the first paths, as many as AnnotationOriginal can hold.
func FitOriginalPaths(paths []OwnedPath) []OwnedPath {
	size := 0
	for i, p := range paths {
		size += len(EncodeOriginalPaths([]OwnedPath{p}))
		if size > maxOriginalBytes {
			return paths[:i]
		}
	}
	return paths
}

// EncodeOriginalPaths returns a value for AnnotationOriginal.
func EncodeOriginalPaths(paths []OwnedPath) string {
	value, _ := json.Marshal(paths) // Strings can always be encoded.
	return string(value)
}

// OwnedBy returns the paths that a namespace's workloads and PersistentVolumes can write to, whether they run or not.
// It omits system directories, and the paths that the namespace's AnnotationOriginal denies them.
func OwnedBy(view state.View, name string) []OwnedPath {
	entry, ok := view.Get(state.Key{Resource: "namespaces", Name: name})
	var namespace corev1.Namespace
	if !ok || namespace.Unmarshal(entry.Value()) != nil {
		return nil
	}
	denied := OriginalPaths(&namespace)
	var owned []OwnedPath
	for _, l := range append(workloadLocations(view, name), volumeLocations(view, name)...) {
		p := OwnedPath{Namespace: name, Server: l.Name, Path: l.Path}
		isDenied := slices.ContainsFunc(denied, func(d OwnedPath) bool { return d.ReachedBy(l) })
		if !isDenied && !isSystem(l) && !slices.Contains(owned, p) {
			owned = append(owned, p)
		}
	}
	return owned
}

func workloadLocations(view state.View, namespace string) []poddata.Location {
	var locations []poddata.Location
	for _, kind := range workloadKinds() {
		for entry := range view.List(kind.resource, namespace) {
			var meta metav1.ObjectMeta
			var spec corev1.PodSpec
			encodedMeta, _ := wire.Field(entry.Value(), wire.Metadata)
			encodedSpec, _ := wire.Field(entry.Value(), kind.spec...)
			if meta.Unmarshal(encodedMeta) != nil || spec.Unmarshal(encodedSpec) != nil {
				continue
			}
			if kind.name == "replicaset" && metav1.GetControllerOfNoCopy(&meta) != nil {
				continue // An old revision may name paths that are no longer used.
			}
			locations = append(locations, poddata.Written(&spec)...)
		}
	}
	return locations
}

func volumeLocations(view state.View, namespace string) []poddata.Location {
	var locations []poddata.Location
	for entry := range view.List("persistentvolumes", "") {
		var pv corev1.PersistentVolume
		if pv.Unmarshal(entry.Value()) != nil || pv.Spec.ClaimRef == nil || pv.Spec.ClaimRef.Namespace != namespace {
			continue
		}
		if l, ok := LocationOf(&pv); ok {
			locations = append(locations, l)
		}
	}
	return locations
}

// LocationOf returns the host path or the NFS export that the users of a PersistentVolume can write to.
func LocationOf(pv *corev1.PersistentVolume) (poddata.Location, bool) {
	if nfs := pv.Spec.NFS; nfs != nil {
		return poddata.Location{Kind: poddata.NFS, Name: nfs.Server, Path: path.Clean(nfs.Path)}, !nfs.ReadOnly
	}
	dir := poddata.DirectoryOf(pv)
	return poddata.Location{Kind: poddata.HostPath, Path: dir}, dir != ""
}
