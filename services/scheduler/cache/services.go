package cache

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/numbering"
)

// services holds the selectors of Services, by name. Each is indexed by one label that it requires.
type services map[serviceLabel]map[string]labels.Set

type serviceLabel struct{ namespace, key, value string }

// SetService records a change of a Service. old is nil if it was created, and now if it was deleted.
func (c *Cache) SetService(old, now *corev1.Service) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, ok := labelOf(old); ok {
		delete(c.services[at], old.Name)
		if len(c.services[at]) == 0 {
			delete(c.services, at)
		}
	}
	if at, ok := labelOf(now); ok {
		if c.services[at] == nil {
			c.services[at] = map[string]labels.Set{}
		}
		c.services[at][now.Name] = numbering.TemplateSelector(now.Spec.Selector) // Replicas spread despite their own Services.
	}
}

func labelOf(s *corev1.Service) (serviceLabel, bool) {
	if s == nil || len(s.Spec.Selector) == 0 {
		return serviceLabel{}, false
	}
	key := slices.Min(slices.Collect(maps.Keys(s.Spec.Selector)))
	return serviceLabel{s.Namespace, key, s.Spec.Selector[key]}, true
}

// selecting merges the selectors of the Services that select a pod.
func (s services) selecting(pod *corev1.Pod) labels.Set {
	var out labels.Set
	for key, value := range pod.Labels {
		for _, selector := range s[serviceLabel{pod.Namespace, key, value}] {
			if labels.ValidatedSetSelector(selector).Matches(labels.Set(pod.Labels)) {
				out = labels.Merge(out, selector)
			}
		}
	}
	return out
}
