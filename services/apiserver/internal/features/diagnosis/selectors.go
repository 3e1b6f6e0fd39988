package diagnosis

import (
	"iter"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/routecheck"
)

// index finds members by their labels.
type index struct {
	members []member
	// byLabel has the members' positions by label key and value. A key is indexed on first use.
	byLabel map[string]map[string][]int32
	// samples is the result of candidates.
	samples []routecheck.Candidate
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

// candidates returns one member of each of the first controllers.
func (x *index) candidates() []routecheck.Candidate {
	if x.samples != nil {
		return x.samples
	}
	owner := ""
	for i := 0; i < len(x.members) && len(x.samples) < routecheck.MaxCandidates; i++ {
		m := x.members[i].Summary()
		if m.OwnerName == "" || m.OwnerName != owner {
			x.samples = append(x.samples, routecheck.Candidate{Name: m.Name, Labels: m.Labels})
		}
		owner = m.OwnerName
	}
	return x.samples
}

func (s *scan) space(namespace string) *space {
	if s.spaces[namespace] == nil {
		s.spaces[namespace] = &space{}
	}
	return s.spaces[namespace]
}

// podTemplate is the Item of a workload's pods, which may not exist. Its object is the workload.
type podTemplate struct {
	spec     *corev1.PodTemplateSpec
	workload metav1.Object
	ref      ref
}

func (t podTemplate) Summary() Summary      { return Summary{Labels: labels.Set(t.spec.Labels)} }
func (t podTemplate) Object() metav1.Object { return t.workload }

// templates returns the workloads of a namespace by the labels of their pods.
func (s *scan) templates(namespace string) *index {
	space := s.space(namespace)
	if space.templates != nil {
		return space.templates
	}
	space.templates = &index{}
	add := func(k kind, obj metav1.Object, template *corev1.PodTemplateSpec) {
		space.templates.members = append(space.templates.members, member{Item: podTemplate{template, obj, k.of(obj)}, problem: s.blamed[k.of(obj)]})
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
