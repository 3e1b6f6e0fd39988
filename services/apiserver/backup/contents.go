package backup

import (
	"cmp"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// ErrDamaged means that a file differs from what was saved.
var ErrDamaged = snapshotfile.ErrDamaged

// Contents is what a client needs to know about a backup before it restores the cluster.
type Contents struct {
	*Summary
	// CA has the cluster's CA certificates in PEM.
	CA []byte
	// Ancestors are the IDs of the clusters that the cluster was restored from.
	Ancestors []string
	// Version is the Muster version of the server that wrote the file. It may be empty.
	Version string
	// Servers are the gRPC addresses of the servers.
	Servers []string
	Nodes   []*corev1.Node
	Pods    []*corev1.Pod
	// Volumes are the backups of volumes, host paths and the registry. A local volume that had data, and that the
	// backup lacks although it was not excluded, has no Snapshot.
	Volumes []Volume
	// Restoring is true if volumes were still waiting for an earlier restore.
	Restoring bool
}

// Describe reads and verifies a whole file, and returns its contents.
func Describe(from Source) (*Contents, error) {
	view, summary, err := Load(from)
	if err != nil {
		return nil, err
	}
	c := &Contents{
		Summary:   summary,
		CA:        []byte(cluster.PublishedCA(view)),
		Ancestors: cluster.Ancestors(view),
		Nodes:     decodeAll[corev1.Node](view, "nodes"),
		Pods:      decodeAll[corev1.Pod](view, "pods"),
	}
	for name, server := range cluster.AnnouncedServers(view) {
		c.Servers = append(c.Servers, server.API)
		if name == summary.Server {
			c.Version = server.Version
		}
	}
	c.addVolumes(view)
	slices.SortFunc(c.Volumes, func(a, b Volume) int { return cmp.Compare(a.Title(), b.Title()) })
	return c, nil
}

func (c *Contents) addVolumes(view state.View) {
	saved := Volumes(view, c.Server)
	for _, v := range saved {
		if v.Handle == RegistryHandle || v.HostPath != "" {
			c.Volumes = append(c.Volumes, v)
		}
	}
	for entry := range view.List(cluster.RestoresTable, "") {
		var request struct {
			Data Volume `json:"data"`
		}
		if json.Unmarshal(entry.Value(), &request) == nil && request.Data.Snapshot != "" {
			c.Volumes = append(c.Volumes, request.Data)
			c.Restoring = true
		}
	}
	for _, pv := range decodeAll[corev1.PersistentVolume](view, "persistentvolumes") {
		if volumebinding.LocalHost(pv) == "" || pv.DeletionTimestamp != nil {
			continue
		}
		v := saved[pv.Spec.CSI.VolumeHandle]
		v.Handle = pv.Spec.CSI.VolumeHandle
		if claim := pv.Spec.ClaimRef; claim != nil {
			v.Namespace, v.Claim = claim.Namespace, claim.Name
		}
		_, waiting := localvolume.SourceOf(pv)
		hadData := pv.Annotations[localvolume.AnnotationPath] != "" && !waiting
		if v.Snapshot != "" || (hadData && !Excluded(view, pv)) {
			c.Volumes = append(c.Volumes, v)
		}
	}
}

// Excluded reports whether a volume's owner wanted no backup: the volume says so, or it ends with its pod.
func Excluded(view state.View, pv *corev1.PersistentVolume) bool {
	if localvolume.PolicyOf(pv.Annotations).SkipBackup {
		return true
	}
	bound := pv.Spec.ClaimRef
	if bound == nil {
		return false
	}
	var claim corev1.PersistentVolumeClaim
	entry, ok := view.Get(state.Key{Resource: "persistentvolumeclaims", Namespace: bound.Namespace, Name: bound.Name})
	if !ok || claim.Unmarshal(entry.Value()) != nil {
		return false
	}
	owner := metav1.GetControllerOfNoCopy(&claim)
	return owner != nil && owner.Kind == "Pod"
}

// Title names the volume in messages.
func (v Volume) Title() string {
	switch {
	case v.Handle == RegistryHandle:
		return "built-in registry"
	case v.HostPath != "":
		return "host path " + v.Node + ":" + v.HostPath
	case v.Claim != "":
		return "PVC " + v.Namespace + "/" + v.Claim
	}
	return "volume " + v.Handle
}

// decodeAll returns the objects of a built-in kind.
func decodeAll[T any, P interface {
	*T
	Unmarshal([]byte) error
}](view state.View, resource string) (all []P) {
	for entry := range view.List(resource, "") {
		object := P(new(T))
		if object.Unmarshal(entry.Value()) == nil {
			all = append(all, object)
		}
	}
	return all
}
