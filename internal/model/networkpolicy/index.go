package networkpolicy

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// index finds a pod's candidate groups by label. There may be thousands of groups, and most require one value
// of a label.
type index struct {
	groups  []group
	byLabel map[label][]int
	others  []int
}

type label struct{ key, value string }

func newIndex(groups []group) index {
	x := index{groups: groups, byLabel: map[label][]int{}}
	for i := range groups {
		if l, ok := groups[i].wants(); ok {
			x.byLabel[l] = append(x.byLabel[l], i)
		} else if !groups[i].block.IsValid() {
			x.others = append(x.others, i)
		}
	}
	return x
}

// wants returns a label that every pod of the group has.
func (g *group) wants() (label, bool) {
	if g.pods == nil {
		return label{}, false
	}
	requirements, _ := g.pods.Requirements()
	for _, r := range requirements {
		switch r.Operator() {
		case selection.Equals, selection.DoubleEquals, selection.In:
			if values := r.ValuesUnsorted(); len(values) == 1 {
				return label{r.Key(), values[0]}, true
			}
		}
	}
	return label{}, false
}

// of returns the sorted groups that select the pod by its labels.
func (x *index) of(pod *corev1.Pod, namespace labels.Set) []int {
	var out []int
	add := func(candidates []int) {
		for _, i := range candidates {
			if x.groups[i].hasPod(pod, namespace) {
				out = append(out, i)
			}
		}
	}
	add(x.others)
	for key, value := range pod.Labels {
		add(x.byLabel[label{key, value}])
	}
	slices.Sort(out)
	return out
}
