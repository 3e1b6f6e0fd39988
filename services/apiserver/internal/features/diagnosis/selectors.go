package diagnosis

import (
	"iter"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// maxCandidates limits the workloads whose labels are compared with a selector that matches nothing.
const maxCandidates = 200

// index finds members by their labels.
type index struct {
	members []member
	// byLabel has the members' positions by label key and value. A key is indexed on first use.
	byLabel map[string]map[string][]int32
	// samples has one member of each controller.
	samples []Summary
}

// matching yields the members that a non-empty selector selects.
func (x *index) matching(selector map[string]string) iter.Seq[*member] {
	var fewest []int32
	for key, value := range selector {
		found := x.with(key)[value]
		if fewest == nil || len(found) < len(fewest) {
			fewest = found
		}
		if len(found) == 0 {
			break
		}
	}
	return func(yield func(*member) bool) {
		matcher := labels.ValidatedSetSelector(selector)
		for _, i := range fewest {
			if matcher.Matches(x.members[i].Summary().Labels) && !yield(&x.members[i]) {
				return
			}
		}
	}
}

func (x *index) with(key string) map[string][]int32 {
	if x.byLabel == nil {
		x.byLabel = map[string]map[string][]int32{}
	}
	byValue := x.byLabel[key]
	if byValue == nil {
		byValue = map[string][]int32{}
		x.byLabel[key] = byValue
		for i := range x.members {
			if value, ok := x.members[i].Summary().Labels.Lookup(key); ok {
				byValue[value] = append(byValue[value], int32(i))
			}
		}
	}
	return byValue
}

// nearest returns a member that matches all but one label of a selector, and that label's key.
func (x *index) nearest(service string, selector map[string]string) (best *Summary, key string) {
	if x.samples == nil {
		for i := 0; i < len(x.members) && len(x.samples) < maxCandidates; i++ {
			if m := x.members[i].Summary(); i == 0 || m.OwnerName == "" || m.OwnerName != x.members[i-1].Summary().OwnerName {
				x.samples = append(x.samples, m)
			}
		}
	}
	bestScore := 0
	for i := range x.samples {
		m := &x.samples[i]
		misses, missed := 0, ""
		for k, v := range selector {
			if value, ok := m.Labels.Lookup(k); !ok || value != v {
				if misses, missed = misses+1, k; misses > 1 {
					break
				}
			}
		}
		score := min(len(selector)-1, 1)
		if similar(m.Labels.Get(missed), selector[missed]) {
			score += 2
		}
		if m.Name == service || strings.HasPrefix(m.Name, service+"-") {
			score += 2
		}
		if misses == 1 && score > bestScore {
			best, key, bestScore = m, missed, score
		}
	}
	return best, key
}

// similar reports whether two values differ by a typo, a prefix or a suffix.
func similar(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	shortest := min(len(a), len(b))
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return shortest >= 3 && (a == "" || b == "" || max(len(a), len(b)) <= 2)
}

func (s *scan) space(namespace string) *space {
	if s.spaces[namespace] == nil {
		s.spaces[namespace] = &space{}
	}
	return s.spaces[namespace]
}

// podTemplate is the Item of a workload's pods, which may not exist.
type podTemplate struct{ spec *corev1.PodTemplateSpec }

func (t podTemplate) Summary() Summary      { return Summary{Labels: labels.Set(t.spec.Labels)} }
func (t podTemplate) Object() metav1.Object { return t.spec }

// templates returns the workloads of a namespace by the labels of their pods.
func (s *scan) templates(namespace string) *index {
	space := s.space(namespace)
	if space.templates != nil {
		return space.templates
	}
	space.templates = &index{}
	add := func(k kind, obj metav1.Object, template *corev1.PodTemplateSpec) {
		space.templates.members = append(space.templates.members, member{Item: podTemplate{template}, problem: s.blamed[k.of(obj)]})
	}
	for w := range each[appsv1.Deployment](s, deployments, namespace) {
		add(deployments, w, &w.Spec.Template)
	}
	for w := range each[appsv1.StatefulSet](s, statefulSets, namespace) {
		add(statefulSets, w, &w.Spec.Template)
	}
	for w := range each[appsv1.DaemonSet](s, daemonSets, namespace) {
		add(daemonSets, w, &w.Spec.Template)
	}
	for w := range each[batchv1.Job](s, jobs, namespace) {
		add(jobs, w, &w.Spec.Template)
	}
	for w := range each[batchv1.CronJob](s, cronJobs, namespace) {
		add(cronJobs, w, &w.Spec.JobTemplate.Spec.Template)
	}
	return space.templates
}
