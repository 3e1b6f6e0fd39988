package provisioner

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/warnings"
)

// mislabelled returns a warning for each node whose ingress label has no effect.
func mislabelled(nodes []*corev1.Node) (out []warnings.Finding) {
	chosen := slices.ContainsFunc(nodes, func(n *corev1.Node) bool { return n.Labels[ingressconfig.NodeLabel] == "true" })
	for _, n := range nodes {
		if value, has := n.Labels[ingressconfig.NodeLabel]; has && value != "true" && (value != "false" || !chosen) {
			message := fmt.Sprintf("the label %s=%s has no effect: ingress proxies run on the nodes where it is true (lowercase), or on all nodes if there is no such node",
				ingressconfig.NodeLabel, value)
			out = append(out, warnings.Finding{Object: n, Reason: "InvalidIngressLabel", Message: message})
		}
	}
	return out
}
