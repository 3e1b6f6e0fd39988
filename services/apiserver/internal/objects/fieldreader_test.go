package objects_test

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// A list by a field that is read without decoding the object finds what the decoded one says.
func TestListByPlainFields(t *testing.T) {
	s, _ := objectstest.New(t)
	pods := target(t, s, "Pod", "")
	for i, phase := range []corev1.PodPhase{"", corev1.PodRunning, corev1.PodSucceeded, corev1.PodFailed} {
		pod := &corev1.Pod{Name: fmt.Sprint("p", i), Namespace: "default", Spec: corev1.PodSpec{
			RestartPolicy: []corev1.RestartPolicy{"", corev1.RestartPolicyNever}[i%2], SchedulerName: []string{"", "other"}[i/2],
			Containers: []corev1.Container{{Name: "x", Image: "i"}},
		}}
		stored := decode[*corev1.Pod](t, create(t, s, "Pod", pod))
		if phase == "" {
			continue
		}
		to := pods
		to.Name, to.Subresource = pod.Name, "status"
		stored.Status.Phase, stored.Status.NominatedNodeName = phase, []string{"", "n1"}[i%2]
		if _, err := s.Update(admin, to, stored, false); err != nil {
			t.Fatal(err)
		}
	}
	if len(pods.Kind.PlainFields) == 0 {
		t.Fatal("pods have no plain fields")
	}
	for _, field := range pods.Kind.PlainFields {
		for _, value := range []string{"", "Always", "Never", "default-scheduler", "other", "Pending", "Running", "Succeeded", "n1"} {
			for _, selector := range []string{field + "=" + value, field + "!=" + value, field + "=" + value + ",spec.hostNetwork=false", field + "!=" + value + ",status.phase!=Failed"} {
				page, err := s.List(admin, pods, objects.ListOptions{FieldSelector: selector})
				if err != nil {
					t.Fatal(err)
				}
				if want, _ := selected(t, s, pods, "", selector); !slices.Equal(namesOf(t, page), want) {
					t.Errorf("%s: got %q, want %q", selector, namesOf(t, page), want)
				}
			}
		}
	}
}
