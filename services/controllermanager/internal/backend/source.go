package backend

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

// dividingIndex holds the ReplicaSets that have a rollout.Traffic, by namespace.
const dividingIndex = "dividing"

// Source finds backends in the caches, and the Services that a change affects.
type Source struct {
	services lookup.ByNamespace[*corev1.Service]
	pods     lookup.ByNamespace[*corev1.Pod]
	byNode   lookup.ByNode
	byOwner  lookup.ByOwner[*corev1.Pod]
	sets     lookup.ByOwner[*appsv1.ReplicaSet]
	nodes    *informer.Informer[*corev1.Node]
}

// NewSource prepares the caches; call it before they run.
func NewSource(caches *controller.Caches) *Source {
	s := &Source{
		services: lookup.Namespaces[*corev1.Service](caches),
		pods:     lookup.Namespaces[*corev1.Pod](caches),
		byNode:   lookup.Nodes(caches),
		nodes:    controller.Cache[*corev1.Node](caches),
		byOwner:  lookup.Owners[*corev1.Pod](caches),
		sets:     lookup.Owners[*appsv1.ReplicaSet](caches),
	}
	s.sets.AddIndex(dividingIndex, func(rs *appsv1.ReplicaSet) []string {
		if !divides(rs) || metav1.GetControllerOfNoCopy(rs) == nil {
			return nil
		}
		return []string{rs.Namespace}
	})
	return s
}

// Inputs returns the watches that affect backends.
func (s *Source) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*corev1.Service]),
		controller.For(s.ofPod),
		controller.For(s.ofNode),
		controller.For(s.ofReplicaSet),
	}
}

// Service returns a cached Service whose endpoints are derived from pods.
func (s *Source) Service(req controller.Request) (*corev1.Service, bool) {
	svc, ok := s.services.Get(req.Namespace, req.Name)
	if !ok || svc.DeletionTimestamp != nil || !managed(svc) {
		return nil, false
	}
	return svc, true
}

// Backends returns the backends of a Service.
func (s *Source) Backends(svc *corev1.Service) []Backend {
	backends := Of(svc, s.pods.In(svc.Namespace), s.nodeReady)
	for _, deployment := range s.dividing(svc.Namespace) {
		Divide(svc, backends, s.setsOf(svc.Namespace, deployment))
	}
	return backends
}

// dividing returns the Deployments of a namespace whose traffic a rollout divides.
func (s *Source) dividing(namespace string) []types.UID {
	var deployments []types.UID
	for _, rs := range s.sets.ByIndex(dividingIndex, namespace) {
		deployments = append(deployments, metav1.GetControllerOfNoCopy(rs).UID)
	}
	slices.Sort(deployments)
	return slices.Compact(deployments)
}

// setsOf returns a Deployment's ReplicaSets. A ReplicaSet in another namespace can name the same owner, and is
// ignored.
func (s *Source) setsOf(namespace string, deployment types.UID) []*appsv1.ReplicaSet {
	return slices.DeleteFunc(slices.Clone(s.sets.Of(deployment)), func(rs *appsv1.ReplicaSet) bool { return rs.Namespace != namespace })
}

// Zone returns the zone of a node, "" when it has none.
func (s *Source) Zone(node string) string {
	if n, ok := s.nodes.Get("", node); ok {
		return n.Labels[corev1.LabelTopologyZone]
	}
	return ""
}

// nodeReady reports whether the node's Ready condition is True.
func (s *Source) nodeReady(node string) bool {
	n, ok := s.nodes.Get("", node)
	return ok && nodestate.Ready(n)
}

func (s *Source) ofPod(pod *corev1.Pod) []controller.Request {
	var out []controller.Request
	for _, svc := range s.services.In(pod.Namespace) {
		if Selects(svc, pod.Labels) {
			out = append(out, controller.Request{Namespace: svc.Namespace, Name: svc.Name})
		}
	}
	return out
}

// ofNode returns the Services with a pod on the node, whose endpoints depend on the node's readiness.
func (s *Source) ofNode(node *corev1.Node) []controller.Request {
	return s.ofPods(s.byNode.On(node.Name))
}

// ofReplicaSet returns the Services of a Deployment's pods, if a rollout divides its traffic.
func (s *Source) ofReplicaSet(rs *appsv1.ReplicaSet) []controller.Request {
	owner := metav1.GetControllerOfNoCopy(rs)
	if owner == nil || (!divides(rs) && !slices.Contains(s.dividing(rs.Namespace), owner.UID)) {
		return nil
	}
	// rs may have left the cache.
	pods := slices.Clone(s.byOwner.Of(rs.UID))
	for _, sibling := range s.setsOf(rs.Namespace, owner.UID) {
		if sibling.UID != rs.UID {
			pods = append(pods, s.byOwner.Of(sibling.UID)...)
		}
	}
	return s.ofPods(pods)
}

func (s *Source) ofPods(pods []*corev1.Pod) []controller.Request {
	seen := map[controller.Request]bool{}
	var out []controller.Request
	for _, pod := range pods {
		for _, req := range s.ofPod(pod) {
			if !seen[req] {
				seen[req] = true
				out = append(out, req)
			}
		}
	}
	return out
}
