package access

import (
	"cmp"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HostLabel returns a node's kubernetes.io/hostname label: its name, truncated to the maximum length of a
// label value. Local volumes refer to their node by this value, the host. Several names can have the same host, so
// only HostOwner identifies a node.
func HostLabel(node string) string {
	return strings.TrimRight(node[:min(len(node), content.LabelValueMaxLength)], "-.")
}

// HostOwner returns the node that a host refers to, or nil: the oldest one whose name has that HostLabel. The labels
// of the nodes do not count, because a node can change its labels. nodes must include all with that HostLabel.
func HostOwner[N metav1.Object](host string, nodes []N) (owner N) {
	found := false
	for _, node := range nodes {
		if HostLabel(node.GetName()) == host && (!found || CompareSeniority(node, owner) < 0) {
			owner, found = node, true
		}
	}
	return owner
}

// CompareSeniority orders nodes by age, oldest first. If two nodes claim the same thing, the first one has it.
func CompareSeniority[N metav1.Object](a, b N) int {
	return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time), cmp.Compare(a.GetName(), b.GetName()))
}

// ActsAsHost reports whether a node may act for its HostLabel, given that host's owner, or "" if no Node has the host.
// A node that is not registered may do so only under its full name.
func ActsAsHost(node, owner string) bool {
	return node != "" && cmp.Or(owner, HostLabel(node)) == node
}
