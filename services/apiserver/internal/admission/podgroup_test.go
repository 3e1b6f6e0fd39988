package admission_test

import (
	"testing"

	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/utils/ptr"
)

func TestPriorityOfGroups(t *testing.T) {
	v := stored(t, "priorityclass\nmetadata: {name: high}\nvalue: 1000")
	group := func(class string, priority *int32) *schedulingv1beta1.PodGroup {
		return &schedulingv1beta1.PodGroup{Namespace: "ns", Name: "g",
			Spec: schedulingv1beta1.PodGroupSpec{PriorityClassName: class, Priority: priority}}
	}
	for _, test := range []struct {
		name     string
		group    *schedulingv1beta1.PodGroup
		want     string
		priority int32
	}{
		{"none", group("", nil), "", 0},
		{"class", group("high", nil), "", 1000},
		{"missing", group("gone", nil), `podgroups.scheduling.k8s.io "g" is forbidden: no PriorityClass with name gone was found`, 0},
		{"other value", group("high", new(int32(5))),
			`podgroups.scheduling.k8s.io "g" is forbidden: priority set in the pod group (5) must match the priority computed (1000) based on the priority class set in the spec`, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			expect(t, admit(t, v, test.group, nil), outcome{err: test.want})
			if test.want == "" && ptr.Deref(test.group.Spec.Priority, -1) != test.priority {
				t.Errorf("priority %v", test.group.Spec.Priority)
			}
		})
	}
	old, now := group("high", new(int32(1000))), group("high", nil)
	expect(t, admit(t, v, now, old), outcome{})
	if ptr.Deref(now.Spec.Priority, 0) != 1000 {
		t.Error("a new version without the priority has lost it")
	}
}
