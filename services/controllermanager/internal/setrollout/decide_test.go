package setrollout_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/history"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
)

func TestNewLeaderReplacesNoPodOnAStaleStatus(t *testing.T) {
	revision := func(name string, number int64) *appsv1.ControllerRevision {
		r := &appsv1.ControllerRevision{Name: name, Revision: number}
		r.Data.Raw = []byte(`{"spec":{"template":{}}}`)
		return r
	}
	started := metav1.Unix(1e9, 0)
	elected := started.Add(30 * time.Second)
	state := &rollout.State{Strategy: rollout.Rolling, Phase: rollout.Starting, Stable: "v1", Attempt: 1, Revision: 3, Started: started}
	current := revision("v3", 3)
	metav1.SetMetaDataAnnotation(&current.ObjectMeta, rollout.StateAnnotation, state.String())
	abandoned := &corev1.Pod{UID: "abandoned"}
	abandoned.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
	o := setrollout.Observed{
		Policy:  &rollout.Policy{Strategy: rollout.Rolling, Steps: make([]rollout.Step, 1), Checks: rollout.Checks{ReadyTimeout: time.Hour}},
		History: &history.Plan{Current: current, Old: []*appsv1.ControllerRevision{revision("v1", 1), revision("v2", 2)}},
		Census:  setrollout.Census{Pods: map[string][]*corev1.Pod{"v2": {abandoned}}, Want: 1},
		Elected: elected,
	}
	for sinceElection, want := range map[time.Duration]bool{9 * time.Second: false, 10 * time.Second: true} {
		o.Now = elected.Add(sinceElection)
		if got := must(setrollout.Decide(o)).Replaces(abandoned); got != want {
			t.Errorf("%v after the election, Replaces returns %t", sinceElection, got)
		}
	}
}
