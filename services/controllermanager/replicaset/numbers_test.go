package replicaset_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/services/controllermanager/replicaset"
)

// numbered returns a pod whose name is its number.
func numbered(number int, edits ...edit) *corev1.Pod {
	p := pod(strconv.Itoa(number), edits...)
	p.Labels[dockercompat.Replica] = p.Name
	return p
}

func replicas(numbers ...int) (pods []*corev1.Pod) {
	for _, number := range numbers {
		pods = append(pods, numbered(number))
	}
	return pods
}

func TestNumbers(t *testing.T) {
	for name, tc := range map[string]struct {
		total, size, siblingSize int32
		pods, siblings           []*corev1.Pod
		pending                  []int
		want                     string
	}{
		"the lowest free":              {3, 3, 0, replicas(2), nil, nil, "+[1 3] -"},
		"not that of a pending pod":    {3, 3, 0, replicas(2), nil, []int{1}, "+[3] -"},
		"that of a terminating pod":    {2, 2, 0, append(replicas(2), numbered(1, ending)), nil, nil, "+[1] -"},
		"the highest goes, if ready":   {2, 2, 0, append(replicas(2, 3), numbered(1, notReady)), nil, nil, "+[] -3"},
		"a twin of the lowest":         {3, 1, 3, nil, replicas(1, 2, 3), nil, "+[1] -"},
		"one that no sibling has":      {3, 1, 2, nil, replicas(1, 3), nil, "+[2] -"},
		"a twin of an unready pod":     {3, 1, 3, nil, append(replicas(1, 3), numbered(2, notReady)), nil, "+[2] -"},
		"that of the sibling's victim": {3, 1, 2, nil, replicas(1, 2, 3), nil, "+[3] -"},
		"a pod with a ready twin goes": {3, 2, 2, replicas(1, 2, 3), append(replicas(1), numbered(3, notReady)), nil, "+[] -1"},
		"a stray goes":                 {2, 2, 0, replicas(1, 3), nil, nil, "+[] -3"},
		"no stray during a rollout":    {2, 2, 1, replicas(1, 3), replicas(2), nil, "+[] -"},
		"no stray that is needed":      {2, 2, 0, append(replicas(3), numbered(1, notReady)), nil, nil, "+[] -"},
		"no stray that is alone":       {1, 1, 0, replicas(3), nil, nil, "+[] -"},
	} {
		plan := replicaset.Decide(replicaset.Observed{
			Set: set(tc.size), Pods: tc.pods, PendingCreates: len(tc.pending), Now: now,
			Numbering: &replicaset.Numbering{
				Scheme: &numbering.Scheme{Prefix: "web"}, Total: int(tc.total), Pending: tc.pending,
				Siblings: []replicaset.Sibling{{Set: set(tc.siblingSize), Pods: tc.siblings}},
			},
		})
		if got := fmt.Sprintf("+%v -%s", plan.NewNumbers, names(plan.Delete)); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestFailoverKeepsTheNumber(t *testing.T) {
	plan := replicaset.Decide(replicaset.Observed{
		Set: set(3), Pods: append(replicas(1), numbered(2, notReady)), Now: now,
		FailoverIn: func(*corev1.Pod) (time.Duration, bool) { return 0, true },
		Numbering:  &replicaset.Numbering{Scheme: &numbering.Scheme{Prefix: "web"}},
	})
	if got := fmt.Sprint(plan.NewNumbers); got != "[3 2]" {
		t.Errorf("the missing pod and the replacement get the numbers %s", got)
	}
}
