package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
)

// nodePodStatus allows a node to update the status of its pods, but not their labels, which selectors depend
// on, nor their claims, which it could then read.
func nodePodStatus(node string, own bool, old, obj *corev1.Pod) string {
	if !own {
		return fmt.Sprintf("node %q can only update pod status for pods with spec.nodeName set to itself", node)
	}
	if obj == nil {
		return ""
	}
	if !maps.Equal(old.Labels, obj.Labels) {
		return fmt.Sprintf("node %q cannot update labels through pod status", node)
	}
	// A status that omits the claims keeps the stored claims.
	if now := obj.Status.ResourceClaimStatuses; now != nil && !equality.Semantic.DeepEqual(old.Status.ResourceClaimStatuses, now) {
		return fmt.Sprintf("node %q cannot update resource claim statues", node)
	}
	if now := obj.Status.ExtendedResourceClaimStatus; now != nil && !equality.Semantic.DeepEqual(old.Status.ExtendedResourceClaimStatus, now) {
		return fmt.Sprintf("node %q cannot update extended resource claim status", node)
	}
	return ""
}

// restrictedClaim allows a node to report the size and the conditions of a PVC.
func restrictedClaim(r Request, node string, old, obj metav1.Object) string {
	if r.Subresource != "status" {
		return "may only update PVC status"
	}
	was, _ := old.(*corev1.PersistentVolumeClaim)
	now, _ := obj.(*corev1.PersistentVolumeClaim)
	if was == nil || now == nil {
		return ""
	}
	was, now = was.DeepCopy(), now.DeepCopy()
	for _, claim := range []*corev1.PersistentVolumeClaim{was, now} {
		claim.ResourceVersion, claim.ManagedFields = "", nil
		claim.Status.Capacity, claim.Status.Conditions = nil, nil
		claim.Status.AllocatedResources, claim.Status.AllocatedResourceStatuses = nil, nil
	}
	if !equality.Semantic.DeepEqual(was, now) {
		return fmt.Sprintf("node %q is not allowed to update fields other than status.capacity and status.conditions", node)
	}
	return ""
}

// ownLabels are the labels in Kubernetes' domains that a node may set on itself. In ownDomains it may set any
// label.
var (
	ownLabels = []string{
		corev1.LabelHostname, corev1.LabelOSStable, corev1.LabelArchStable,
		corev1.LabelTopologyZone, corev1.LabelTopologyRegion,
		corev1.LabelFailureDomainBetaZone, corev1.LabelFailureDomainBetaRegion,
		corev1.LabelInstanceType, corev1.LabelInstanceTypeStable, "beta.kubernetes.io/os", "beta.kubernetes.io/arch",
	}
	ownDomains = []string{corev1.LabelNamespaceSuffixKubelet, corev1.LabelNamespaceSuffixNode}
)

// restrictedNode returns why a node may not change a Node, or "". A node must not choose the taints and
// labels that control which pods it gets. was is nil for a new Node, which may have taints. now is nil for a
// deletion, and before the change is known.
func restrictedNode(node, name string, was, now *corev1.Node) string {
	if name == "" && now != nil {
		name = now.Name
	}
	if name != node {
		return fmt.Sprintf("node %q is not allowed to modify node %q", node, name)
	}
	if now == nil {
		return ""
	}
	if was == nil {
		if labels := reservedChanges(nil, now.Labels); len(labels) > 0 {
			return fmt.Sprintf("node %q is not allowed to set the following labels: %s", node, strings.Join(labels, ", "))
		}
		return ""
	}
	if !equality.Semantic.DeepEqual(was.Spec.Taints, now.Spec.Taints) {
		return fmt.Sprintf("node %q is not allowed to modify taints", node)
	}
	if !equality.Semantic.DeepEqual(was.OwnerReferences, now.OwnerReferences) { // The garbage collector would delete the Node.
		return fmt.Sprintf("node %q is not allowed to modify ownerReferences", node)
	}
	if labels := reservedChanges(was.Labels, now.Labels); len(labels) > 0 {
		return "is not allowed to modify labels: " + strings.Join(labels, ", ")
	}
	return ""
}

// restrictedHostname prevents a node from attracting the pods that select another node by its hostname label.
func (a *Authorizer) restrictedHostname(node string, was, now *corev1.Node) string {
	if now == nil {
		return ""
	}
	host := now.Labels[corev1.LabelHostname]
	if host == access.HostLabel(node) || (was != nil && was.Labels[corev1.LabelHostname] == host) {
		return ""
	}
	if owner := enrollment.HostOwner(a.store.View(), host); owner != "" {
		return fmt.Sprintf("node %q is not allowed to take the label %s of node %q", node, corev1.LabelHostname, owner)
	}
	return ""
}

// restrictedDeletion prevents a node from shedding taints or labels by deleting its Node and registering
// again. Taints that the cluster sets automatically come back, and are ignored.
func restrictedDeletion(node string, was *corev1.Node) string {
	chosen := slices.ContainsFunc(was.Spec.Taints, func(t corev1.Taint) bool {
		return !strings.HasPrefix(t.Key, "node.kubernetes.io/") && !strings.HasPrefix(t.Key, "node.cloudprovider.kubernetes.io/")
	})
	if chosen || len(reservedChanges(was.Labels, nil)) > 0 {
		return fmt.Sprintf("node %q has taints or labels that only an administrator may remove", node)
	}
	return ""
}

// reservedChanges returns the reserved labels that differ, in order.
func reservedChanges(was, now map[string]string) []string {
	changed := map[string]bool{}
	for _, labels := range []map[string]string{was, now} {
		for key := range labels {
			old, had := was[key]
			value, has := now[key]
			if (had != has || old != value) && reserved(key) {
				changed[key] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(changed))
}

// reserved reports whether a node may not set a label: it is in a Kubernetes domain and not allowed for
// nodes, or it would give the node the TLS keys of all Ingresses.
func reserved(key string) bool {
	if key == ingressconfig.NodeLabel {
		return true
	}
	domain, _, ok := strings.Cut(key, "/")
	in := func(parent string) bool { return domain == parent || strings.HasSuffix(domain, "."+parent) }
	if !ok || !(in("kubernetes.io") || in("k8s.io")) {
		return false
	}
	return !slices.Contains(ownLabels, key) && !slices.ContainsFunc(ownDomains, in)
}
