package lbpool

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// SourceRanges returns the CIDRs of the clients that a Service's load balancer accepts, as written. The field
// loadBalancerSourceRanges takes precedence over the annotation that cloud load balancers read.
func SourceRanges(s *corev1.Service) []string {
	listed := s.Spec.LoadBalancerSourceRanges
	annotation := strings.TrimSpace(s.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey])
	if len(listed) == 0 && annotation != "" {
		listed = strings.Split(annotation, ",")
	}
	var ranges []string
	for _, text := range listed {
		ranges = append(ranges, strings.TrimSpace(text))
	}
	return ranges
}
