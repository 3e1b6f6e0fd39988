package routecheck

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/text/clip"
)

// MaxCandidates is how many pods a caller should pass to NoMatchingPods, at most.
const MaxCandidates = 200

// Candidate is a pod in a Service's namespace.
type Candidate struct {
	Name   string
	Labels labels.Labels
}

// NoMatchingPods describes a Service that selects no pod. near is set if a candidate suggests a mistake in one label.
func NoMatchingPods(service *corev1.Service, candidates []Candidate) (c *Cause, near bool) {
	c = &Cause{
		Code: finding.NoMatchingPods, Subject: serviceNamed(service.Name),
		Title:       "Service " + service.Name + " selects no pods",
		Explanation: "No pod has the labels " + clip.Ellipsis(labels.Set(service.Spec.Selector).String(), maxQuote) + ".",
		NextStep:    "Deploy the application, or correct the Service's selector.",
	}
	if composemeta.Managed(service) { // The selector is generated, and nearly matches the project's other pods.
		c.Explanation = "The Compose service has not been started. A failed dependency may have ended `muster compose up` early."
		c.NextStep = "Run `muster compose up` to start the service."
		return c, false
	}
	pod, key := nearest(service, candidates)
	switch {
	case key == "":
		return c, false
	case pod.Labels.Has(key):
		c.Explanation += fmt.Sprintf(" Pod %s nearly matches: it has %s=%s.", pod.Name, key, pod.Labels.Get(key))
	default:
		c.Explanation += fmt.Sprintf(" Pod %s nearly matches, but has no label %s.", pod.Name, key)
	}
	c.NextStep = "Correct the Service's selector, or the pods' labels."
	return c, true
}

// nearest returns a candidate that matches all but one label of the selector, and that label's key, or "".
func nearest(service *corev1.Service, candidates []Candidate) (best Candidate, key string) {
	selector := service.Spec.Selector
	bestScore := 0
	for _, pod := range candidates {
		missed := onlyMismatch(selector, pod.Labels)
		if missed == "" {
			continue
		}
		score := min(len(selector)-1, 1)
		if similar(pod.Labels.Get(missed), selector[missed]) {
			score += 2
		}
		if pod.Name == service.Name || strings.HasPrefix(pod.Name, service.Name+"-") {
			score += 2
		}
		if score > bestScore {
			best = pod
			key = missed
			bestScore = score
		}
	}
	return best, key
}

// onlyMismatch returns the key in which labels differ from a selector, or "" unless there is exactly one.
func onlyMismatch(selector map[string]string, have labels.Labels) (missed string) {
	for key, want := range selector {
		if value, ok := have.Lookup(key); ok && value == want {
			continue
		}
		if missed != "" {
			return ""
		}
		missed = key
	}
	return missed
}

// similar reports whether two values differ by a typo, a prefix or a suffix.
func similar(a, b string) bool {
	a = strings.ToLower(a)
	b = strings.ToLower(b)
	shortest := min(len(a), len(b))
	for a != "" && b != "" && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}
	return shortest >= 3 && (a == "" || b == "" || max(len(a), len(b)) <= 2)
}

// LoadBalancerPending finds a LoadBalancer Service without an address. The finding's Detail is the reason as a clause.
// unmet is the condition that gives the reason, if there is one.
func LoadBalancerPending(service *corev1.Service) (c *Cause, unmet *metav1.Condition) {
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer || len(service.Status.LoadBalancer.Ingress) > 0 {
		return nil, nil
	}
	unmet = meta.FindStatusCondition(service.Status.Conditions, lbpool.Served)
	for _, condition := range service.Status.Conditions { // Other controllers have their own conditions.
		if unmet == nil && condition.Status == metav1.ConditionFalse {
			unmet = &condition
		}
	}
	why := "the built-in load balancer has not assigned an address, which takes seconds unless the setting disable names load-balancer"
	if unmet != nil {
		why = unmet.Message
	} else if class := ptr.Deref(service.Spec.LoadBalancerClass, ""); class != "" {
		why = "the load balancer of class " + class + " has not assigned an address"
	}
	return &Cause{
		Code: finding.LoadBalancerPending, Args: finding.Args{Detail: why},
		Title:       "Service " + service.Name + " has no external address",
		Explanation: sentence(why),
		NextStep:    "Check the Service's requested address, ports and loadBalancerClass, and the address pool.",
	}, unmet
}
