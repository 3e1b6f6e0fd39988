package core

import (
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/services/scheduler/core/devices"
	"github.com/musterhq/muster/services/scheduler/core/storage"
)

// Pod is a pod with precomputed data for filters and scores.
type Pod struct {
	// Object must not be modified.
	Object *corev1.Pod
	// Blocked is the reason why the pod cannot be scheduled on any node, such as a missing PVC.
	Blocked string
	// Claims are the pod's volume requirements as of the last ResolveClaims, or nil if it has no PVCs.
	Claims *storage.Claims
	// Devices are the pod's device requirements as of the last ResolveDevices, or nil if it has none.
	Devices *devices.Claims
	// Namespaces has the labels of the pod's namespace, for the namespaceSelectors of affinity terms.
	Namespaces map[string]labels.Set

	remedy            string // for Blocked
	owner             owner
	peers             labels.Set // the merged selectors of its Services, if it has no owner
	priority          int32
	requests, counted Resources
	ports             []corev1.ContainerPort // host ports
	affinity          *nodeaffinity.RequiredNodeAffinity
	preferred         *nodeaffinity.PreferredSchedulingTerms
	preferredError    error
	constraints       constraints
	names             []string // the nodes that the node affinity names
	features          []string // see nodefeatures.Required
	pinned            bool     // the pod can only run on those nodes
}

// NewPod precomputes the scheduling data of a pod.
func NewPod(pod *corev1.Pod) *Pod {
	p := &Pod{Object: pod, priority: helpers.PodPriority(pod), owner: replicaOwner(pod), ports: ports.OfPod(pod), constraints: constraintsOf(pod)}
	p.requests, p.counted = requestsOf(pod)
	p.names, p.pinned = pinnedTo(pod)
	p.features = nodefeatures.Required(pod)
	a := pod.Spec.Affinity
	if len(pod.Spec.NodeSelector) > 0 || (a != nil && a.NodeAffinity != nil) {
		required := nodeaffinity.GetRequiredNodeAffinity(pod)
		p.affinity = &required
	}
	if a != nil && a.NodeAffinity != nil && len(a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution) > 0 {
		p.preferred, p.preferredError = nodeaffinity.NewPreferredSchedulingTerms(a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
	}
	return p
}

// SpreadByServices updates the pods that this pod is spread away from by default, unless its owner
// determines them. selecting merges the selectors of the Services that select a pod.
func (p *Pod) SpreadByServices(selecting func(*corev1.Pod) labels.Set) {
	if p.owner == (owner{}) {
		p.peers = selecting(p.Object)
	}
}

// ResolveClaims updates the pod's volume requirements from the cache.
func (p *Pod) ResolveClaims(volumeCache *storage.Cache) {
	p.Blocked, p.remedy = "", ""
	p.Claims = volumeCache.ResolveClaims(p.Object)
	if p.Claims != nil {
		p.Blocked, p.remedy = p.Claims.Blocked, p.Claims.Remedy
	}
}

// MayUseDevices reports whether the pod has ResourceClaims, or resources that a DeviceClass could back.
func (p *Pod) MayUseDevices() bool {
	return len(p.Object.Spec.ResourceClaims)+len(p.requests.Extended) > 0
}

// ResolveDevices updates the pod's device requirements from the cache. Call it after ResolveClaims.
func (p *Pod) ResolveDevices(deviceCache *devices.Cache, now time.Time) {
	p.Devices = deviceCache.ResolveClaims(p.Object, p.requests.Extended, now)
	if p.Devices != nil && p.Blocked == "" {
		p.Blocked, p.remedy = p.Devices.Blocked, p.Devices.Remedy
	}
}

// BlockOnDeviceError blocks the pod if the search for its devices has failed, and returns that error.
func (p *Pod) BlockOnDeviceError() error {
	err := p.Devices.Err()
	if err != nil {
		p.Blocked, p.remedy = err.Error(), devices.Remedy(err)
	}
	return err
}

// SelectsNamespaces reports whether a required affinity term of the pod depends on namespace labels.
func (p *Pod) SelectsNamespaces() bool {
	byLabels := func(t term) bool { return t.namespaceSelector != nil }
	return slices.ContainsFunc(p.constraints.affinity, byLabels) || slices.ContainsFunc(p.constraints.anti, byLabels)
}

// HasPodConstraints reports whether the pod has required inter-pod affinity or spread constraints, so that a
// change on one node may let it run on another.
func (p *Pod) HasPodConstraints() bool { return !p.constraints.none() }

// AffectedBy reports whether a change of pod o may matter to p's constraints, or o's anti-affinity may select
// p. It does not read Namespaces.
func (p *Pod) AffectedBy(o *Pod) bool {
	r := &p.constraints
	return (len(r.affinity) > 0 && !slices.ContainsFunc(r.affinity, func(t term) bool { return !t.maySelect(o) })) ||
		slices.ContainsFunc(r.anti, func(t term) bool { return t.maySelect(o) }) ||
		slices.ContainsFunc(r.spread, func(rule spreadRule) bool { return rule.maySelect(o) }) ||
		slices.ContainsFunc(o.constraints.anti, func(t term) bool { return t.maySelect(p) })
}

// HasRequiredAntiAffinity reports whether a pod has required pod anti-affinity terms.
func HasRequiredAntiAffinity(pod *corev1.Pod) bool {
	a := pod.Spec.Affinity
	return a != nil && a.PodAntiAffinity != nil && len(a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution) > 0
}

// Exceeds reports whether p requests more of any resource than o.
func (p *Pod) Exceeds(o *Pod) bool { return !p.requests.within(o.requests) }

// CountsAs reports whether p and o have the same effect on the placement of other pods.
func (p *Pod) CountsAs(o *Pod) bool {
	return p.owner == o.owner && p.priority == o.priority && p.requests.equal(o.requests) && p.counted.equal(o.counted) &&
		slices.Equal(p.ports, o.ports) && len(p.constraints.anti) == len(o.constraints.anti) && maps.Equal(p.Object.Labels, o.Object.Labels) &&
		(p.Object.DeletionTimestamp == nil) == (o.Object.DeletionTimestamp == nil)
}

// Node is a node with the aggregated state of its pods. Loops over all nodes are bound by cache misses, so
// the fields that they read come first, some repeat parts of Object, and empty maps are nil.
type Node struct {
	// Object is nil while only its pods are known.
	Object *corev1.Node

	ready, unschedulable, tainted bool
	outdated                      bool // see nodefeatures.Outdated
	hasHostname, hasZone          bool
	withAffinity                  map[types.UID]*Pod // pods with inter-pod affinity or anti-affinity
	nominated                     map[types.UID]*Pod // pods nominated for this node
	images                        map[string]int64   // sizes by name
	replicas                      []replicas
	hostname, zone                string
	count                         struct{ MilliCPU, Memory int64 } // the sum of Pod.counted
	allocatable, requested        Resources

	// Name of the node.
	Name string

	ports      map[corev1.ContainerPort]int
	pods       map[types.UID]*Pod
	priorities map[int32]int
}

// label returns a label of the node. The two labels that most pods are spread by need no lookup.
func (n *Node) label(key string) (value string, set bool) {
	switch key {
	case corev1.LabelHostname:
		return n.hostname, n.hasHostname
	case corev1.LabelTopologyZone:
		return n.zone, n.hasZone
	}
	value, set = n.Object.Labels[key]
	return value, set
}

// NewNode returns a node without an object or pods.
func NewNode(name string) *Node {
	return &Node{Name: name, ports: map[corev1.ContainerPort]int{}, pods: map[types.UID]*Pod{}, priorities: map[int32]int{}}
}

// Set updates the node's object, or removes it if node is nil. It reports whether the change affects the
// placement of pods without volumes.
func (n *Node) Set(node *corev1.Node) (matters bool) {
	old, ready, had, images := n.Object, n.ready, n.allocatable, n.images
	n.Object, n.ready, n.allocatable = node, false, Resources{}
	if node == nil {
		return old != nil
	}
	list := node.Status.Allocatable
	if list == nil {
		list = node.Status.Capacity
	}
	n.allocatable = resourcesOf(list)
	if _, reported := list[corev1.ResourcePods]; !reported {
		n.allocatable.Pods = defaultPods
	}
	n.ready, n.images = nodestate.Ready(node), imageSizes(node)
	n.unschedulable, n.tainted = node.Spec.Unschedulable, len(node.Spec.Taints) > 0
	n.hostname, n.hasHostname = node.Labels[corev1.LabelHostname]
	n.zone, n.hasZone = node.Labels[corev1.LabelTopologyZone]
	n.outdated = nodefeatures.Outdated(node)
	return old == nil || !SameFeatures(old, node) || n.ready != ready || !n.allocatable.equal(had) || old.Spec.Unschedulable != node.Spec.Unschedulable ||
		!maps.Equal(old.Labels, node.Labels) || !maps.Equal(images, n.images) || !equality.Semantic.DeepEqual(old.Spec.Taints, node.Spec.Taints)
}

// SameFeatures reports whether two versions of a node support the same pod fields.
func SameFeatures(a, b *corev1.Node) bool {
	return slices.Equal(a.Status.DeclaredFeatures, b.Status.DeclaredFeatures) && a.Status.NodeInfo.KubeletVersion == b.Status.NodeInfo.KubeletVersion
}

// Add adds a pod to the node.
func (n *Node) Add(p *Pod) { n.account(p, 1) }

// Remove removes a pod from the node.
func (n *Node) Remove(p *Pod) { n.account(p, -1) }

// Empty reports whether the node has no assigned or nominated pods.
func (n *Node) Empty() bool { return n.requested.Pods == 0 && len(n.nominated) == 0 }

func (n *Node) account(p *Pod, sign int64) {
	n.requested.add(p.requests, sign)
	n.count.MilliCPU += sign * p.counted.MilliCPU
	n.count.Memory += sign * p.counted.Memory
	if sign > 0 {
		n.pods[p.Object.UID] = p
		if p.constraints.hasAffinity() {
			n.withAffinity = withPod(n.withAffinity, p)
		}
	} else {
		delete(n.pods, p.Object.UID)
		n.withAffinity = withoutPod(n.withAffinity, p.Object.UID)
	}
	n.priorities[p.priority] += int(sign)
	if n.priorities[p.priority] == 0 {
		delete(n.priorities, p.priority)
	}
	if p.owner != (owner{}) && p.Object.DeletionTimestamp == nil {
		n.addReplicas(p.owner, int(sign))
	}
	for _, h := range p.ports {
		n.ports[h] += int(sign)
		if n.ports[h] == 0 {
			delete(n.ports, h)
		}
	}
}

func withPod(pods map[types.UID]*Pod, p *Pod) map[types.UID]*Pod {
	if pods == nil {
		pods = map[types.UID]*Pod{}
	}
	pods[p.Object.UID] = p
	return pods
}

func withoutPod(pods map[types.UID]*Pod, uid types.UID) map[types.UID]*Pod {
	delete(pods, uid)
	if len(pods) == 0 {
		return nil
	}
	return pods
}
