package deployment

import (
	appsv1 "k8s.io/api/apps/v1"
)

// shrink resizes a set, and reports whether its size changed. A set whose pods hold a deleted PVC shrinks only as far
// as a user has scaled the Deployment.
func (c *checked) shrink(rs *appsv1.ReplicaSet, to int32) bool {
	least := min(size(rs), desired(c.d))
	if to < least && c.observed.Hold != nil {
		if reason := c.observed.Hold(c.podsOf(rs)); reason != "" {
			c.held = reason
			to = least
		}
	}
	return c.resize(rs, to)
}

// holdOfOthers returns why the pods of a set other than the latest must stay, or "".
func (c *checked) holdOfOthers() (reason string) {
	if c.observed.Hold == nil || c.Policy == nil {
		return ""
	}
	for _, rs := range active(c.all()) {
		if rs != c.latest {
			reason = max(reason, c.observed.Hold(c.podsOf(rs)))
		}
	}
	return reason
}
