package pod

import corev1 "k8s.io/api/core/v1"

// warnOfSELinuxLabel records an event if a container requests a label, because containers get none. Without
// SELinux, seLinuxOptions have no effect in Kubernetes either.
func (w *worker) warnOfSELinuxLabel(pod *corev1.Pod, c *corev1.Container) {
	if w.cfg.SELinux && requestsLabel(pod, c) {
		w.Event(pod, corev1.EventTypeWarning, "SELinuxOptionsIgnored",
			"Container %s runs without the SELinux label in its seLinuxOptions, because Muster does not label containers", c.Name)
	}
}

// requestsLabel is false for empty options, which many charts set. A container's options replace the pod's.
func requestsLabel(pod *corev1.Pod, c *corev1.Container) bool {
	var options *corev1.SELinuxOptions
	if pod.Spec.SecurityContext != nil {
		options = pod.Spec.SecurityContext.SELinuxOptions
	}
	if c.SecurityContext != nil && c.SecurityContext.SELinuxOptions != nil {
		options = c.SecurityContext.SELinuxOptions
	}
	return options != nil && *options != corev1.SELinuxOptions{}
}
