// Package nodestate reads a Node's conditions, so that all components agree on which nodes are ready.
package nodestate

import corev1 "k8s.io/api/core/v1"

// Condition returns the node's condition of the type, or nil.
func Condition(node *corev1.Node, kind corev1.NodeConditionType) *corev1.NodeCondition {
	for i := range node.Status.Conditions {
		if node.Status.Conditions[i].Type == kind {
			return &node.Status.Conditions[i]
		}
	}
	return nil
}

// Ready reports whether the node's Ready condition is True.
func Ready(node *corev1.Node) bool {
	c := Condition(node, corev1.NodeReady)
	return c != nil && c.Status == corev1.ConditionTrue
}

// Unreachable reports whether the node's Ready condition is Unknown, which means that its agent does not respond.
func Unreachable(node *corev1.Node) bool {
	c := Condition(node, corev1.NodeReady)
	return c != nil && c.Status == corev1.ConditionUnknown
}
