// Package hostpaths finds the host paths in which a cluster's workloads keep data, and holds the administrators'
// decisions about their backups.
package hostpaths

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// Use says that a workload keeps data in a host path.
type Use struct {
	// Node is empty if the workload has no pod on a node, and is not limited to one node.
	Node, Path string
	// Namespace, Kind and Name identify the workload. Kind is in lower case.
	Namespace, Kind, Name string
	// Volume is set if the workload reaches the path through this PersistentVolume.
	Volume string
}

// Workload returns NAMESPACE/KIND/NAME.
func (u Use) Workload() string { return u.Namespace + "/" + u.Kind + "/" + u.Name }

// Source yields the encoded objects of a resource.
type Source func(resource string) iter.Seq[[]byte]

// In returns the Source of a state.
func In(view state.View) Source {
	return func(resource string) iter.Seq[[]byte] {
		return func(yield func([]byte) bool) {
			for e := range view.List(resource, "") {
				if !yield(e.Value()) {
					return
				}
			}
		}
	}
}

// workloadKind is a kind with the field numbers that lead to its pod spec.
type workloadKind struct {
	name, resource string
	spec           []protowire.Number
}

// workloadKinds has owners before what they own.
func workloadKinds() []workloadKind {
	return []workloadKind{
		{"cronjob", "cronjobs.batch", []protowire.Number{2, 5, 2, 6, 2}},
		{"job", "jobs.batch", []protowire.Number{2, 6, 2}},
		{"deployment", "deployments.apps", []protowire.Number{2, 3, 2}},
		{"replicaset", "replicasets.apps", []protowire.Number{2, 3, 2}},
		{"statefulset", "statefulsets.apps", []protowire.Number{2, 3, 2}},
		{"daemonset", "daemonsets.apps", []protowire.Number{2, 2, 2}},
		{"pod", "pods", []protowire.Number{2}},
	}
}

// scan is one search for uses.
type scan struct {
	source Source
	// volumes has the PersistentVolumes that are directories of a node, by the namespace and name of their PVC.
	volumes map[[2]string]Use
	// workloads has the top owner of each object that was decoded.
	workloads map[types.UID]Use
	nodes     []*corev1.Node // read on first use
	uses      []Use
}

// Uses returns the uses of pods and of stopped workloads, ordered by node and path. It decodes only the objects that
// may have one.
func Uses(source Source) []Use {
	s := scan{source: source, volumes: directoryVolumes(source), workloads: map[types.UID]Use{}}
	for _, kind := range workloadKinds() {
		for object := range source(kind.resource) {
			if spec, _ := wire.Field(object, kind.spec...); s.mayUse(spec) {
				s.add(kind.name, object, spec)
			}
		}
	}
	slices.SortFunc(s.uses, func(a, b Use) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.Path, b.Path), strings.Compare(a.Workload(), b.Workload()),
			strings.Compare(a.Volume, b.Volume))
	})
	return slices.Compact(s.uses)
}

func directoryVolumes(source Source) map[[2]string]Use {
	const spec, volumeSource, hostPath, local = 2, 2, 3, 20
	volumes := map[[2]string]Use{}
	for object := range source("persistentvolumes") {
		dir, _ := wire.Field(object, spec, volumeSource, hostPath, 1)
		if dir == nil {
			dir, _ = wire.Field(object, spec, volumeSource, local, 1)
		}
		var pv corev1.PersistentVolume
		if dir == nil || pv.Unmarshal(object) != nil || pv.Spec.ClaimRef == nil || poddata.DirectoryOf(&pv) == "" {
			continue
		}
		volumes[[2]string{pv.Spec.ClaimRef.Namespace, pv.Spec.ClaimRef.Name}] = Use{Path: poddata.DirectoryOf(&pv), Volume: pv.Name}
	}
	return volumes
}

// mayUse reports whether an encoded pod spec has a hostPath volume, or a PVC that could lead to a directory.
func (s *scan) mayUse(spec []byte) bool {
	const volumes, source, hostPath, claim = 1, 2, 1, 10
	for len(spec) > 0 {
		number, _, size := protowire.ConsumeField(spec)
		if size < 0 || number != volumes { // The volumes come first.
			return false
		}
		if found, _ := wire.Field(spec[:size], volumes, source, hostPath); found != nil {
			return true
		}
		if found, _ := wire.Field(spec[:size], volumes, source, claim); found != nil && len(s.volumes) > 0 {
			return true
		}
		spec = spec[size:]
	}
	return false
}

func (s *scan) add(kind string, object, encodedSpec []byte) {
	var meta metav1.ObjectMeta
	var spec corev1.PodSpec
	encodedMeta, _ := wire.Field(object, wire.Metadata)
	if meta.Unmarshal(encodedMeta) != nil || spec.Unmarshal(encodedSpec) != nil {
		return
	}
	workload, owned := Use{Namespace: meta.Namespace, Kind: kind, Name: meta.Name}, false
	if ref := metav1.GetControllerOfNoCopy(&meta); ref != nil {
		if top, ok := s.workloads[ref.UID]; ok {
			workload, owned = top, true
		} else if kind == "pod" || kind == "replicaset" {
			workload.Kind, workload.Name, owned = strings.ToLower(ref.Kind), ref.Name, true
		}
	}
	if kind != "pod" {
		s.workloads[meta.UID] = workload
	}
	if kind == "pod" || !owned { // An old revision may name paths that are no longer used.
		s.addPaths(workload, &spec)
	}
}

func (s *scan) addPaths(workload Use, spec *corev1.PodSpec) {
	var found []Use
	for _, dir := range poddata.HostData(spec, workload.Kind == "daemonset") {
		found = append(found, Use{Path: dir})
	}
	for _, l := range poddata.Of(spec) {
		if volume, ok := s.volumes[[2]string{workload.Namespace, l.Name}]; ok && l.Kind == poddata.Claim && l.Writable {
			found = append(found, volume)
		}
	}
	if len(found) == 0 {
		return
	}
	workload.Node = s.nodeOf(spec)
	for _, use := range found {
		workload.Path, workload.Volume = use.Path, use.Volume
		s.uses = append(s.uses, workload)
	}
}

// nodeOf returns the only node on which a pod can run, or "".
func (s *scan) nodeOf(spec *corev1.PodSpec) string {
	if spec.NodeName != "" {
		return spec.NodeName
	}
	if s.nodes == nil {
		s.nodes = Nodes(s.source)
	}
	if matching := Matching(spec, s.nodes); len(matching) == 1 {
		return matching[0].Name
	}
	return ""
}

// Nodes returns all Nodes.
func Nodes(source Source) []*corev1.Node {
	var nodes []*corev1.Node
	for object := range source("nodes") {
		if node := new(corev1.Node); node.Unmarshal(object) == nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Matching returns the nodes that a pod's node name, selector and affinity allow.
func Matching(spec *corev1.PodSpec, nodes []*corev1.Node) []*corev1.Node {
	required := nodeaffinity.NewRequiredNodeAffinity(spec.NodeSelector, spec.Affinity)
	return slices.DeleteFunc(slices.Clone(nodes), func(node *corev1.Node) bool {
		matches, _ := required.Match(node) // An invalid term matches no node.
		return !matches || (spec.NodeName != "" && spec.NodeName != node.Name)
	})
}
