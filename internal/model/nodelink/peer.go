package nodelink

import (
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodefeatures"
)

// TrimPeer reduces a Node to the fields that the agents of other nodes use. Servers send agents only these fields,
// so an agent that needs another one must still work without it until the servers are upgraded.
func TrimPeer(n *corev1.Node) {
	maps.DeleteFunc(n.Annotations, func(key, _ string) bool { return !strings.HasPrefix(key, "muster.io/") })
	var conditions []corev1.NodeCondition
	for _, c := range n.Status.Conditions {
		switch c.Type {
		case corev1.NodeReady:
			conditions = append(conditions, corev1.NodeCondition{Type: c.Type, Status: c.Status})
		case nodefault.PodNetworkProblem:
			conditions = append(conditions, corev1.NodeCondition{Type: c.Type, Status: c.Status, Reason: c.Reason})
		}
	}
	n.ObjectMeta = metav1.ObjectMeta{
		Name: n.Name, UID: n.UID, ResourceVersion: n.ResourceVersion, CreationTimestamp: n.CreationTimestamp, Annotations: n.Annotations,
	}
	n.Spec = corev1.NodeSpec{PodCIDR: n.Spec.PodCIDR, PodCIDRs: n.Spec.PodCIDRs}
	n.Status = corev1.NodeStatus{
		Addresses: n.Status.Addresses, DaemonEndpoints: n.Status.DaemonEndpoints, Conditions: conditions,
		NodeInfo: corev1.NodeSystemInfo{KubeletVersion: n.Status.NodeInfo.KubeletVersion}, DeclaredFeatures: nodefeatures.ForPeers(n.Status.DeclaredFeatures),
	}
}
