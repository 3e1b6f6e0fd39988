package service

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// policiesFor names the NetworkPolicies that restrict ingress to any of the pods.
func (f *Facts) policiesFor(pods ...*corev1.Pod) (names []string) {
	for _, p := range f.Policies {
		selector, err := metav1.LabelSelectorAsSelector(&p.Spec.PodSelector)
		if err == nil && slices.Contains(p.Spec.PolicyTypes, networkingv1.PolicyTypeIngress) &&
			slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return !pod.Spec.HostNetwork && selector.Matches(labels.Set(pod.Labels)) }) {
			names = append(names, p.Name)
		}
	}
	return names
}

// refuses reports whether an endpoint is at fault for a failed connection from the node. A timeout to a pod
// on another node does not count if a NetworkPolicy selects the pod, because few policies allow nodes. The pods of an
// all-ports Service need not listen on the listed ports.
func (f *Facts) refuses(e *agentv1.RouteEndpoint) bool {
	fault := cause.OfDial(e.GetError())
	if fault == finding.ConnectionRefused && allPorts(f.Service) {
		return false
	}
	if fault != finding.NoResponse {
		return e.GetError() != ""
	}
	pod := podAt(f.Pods, e.GetAddress())
	return pod == nil || pod.Spec.NodeName == f.Node || len(f.policiesFor(pod)) == 0
}
