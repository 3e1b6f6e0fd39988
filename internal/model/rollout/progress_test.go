package rollout_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/rollout"
)

type stageCase struct {
	name, manifest string
	want           rollout.Stage
}

const checked = "metadata: {annotations: {muster.io/rollout: rolling}}, "

func testStages(t *testing.T, empty func() metav1.Object, cases []stageCase) {
	for _, c := range cases {
		workload := empty()
		if err := yaml.UnmarshalStrict([]byte("{"+c.manifest+"}"), workload); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := rollout.ProgressOf(workload).Stage(); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestStageOfDeployment(t *testing.T) {
	const (
		one       = "replicas: 1, updatedReplicas: 1, availableReplicas: 1"
		observing = "conditions: [{type: muster.io/Rollout, status: 'True', reason: Observing}]"
		stalled   = "conditions: [{type: Stalled, status: 'True', reason: RolledBack}]"
		completed = "conditions: [{type: muster.io/Rollout, status: 'False', reason: Succeeded}]"
	)
	testStages(t, func() metav1.Object { return &appsv1.Deployment{} }, []stageCase{
		{"complete", "status: {" + one + "}", rollout.Finished},
		{"no replicas", "spec: {replicas: 0}", rollout.Finished},
		{"new spec", "metadata: {generation: 2}, status: {observedGeneration: 1, " + one + "}", rollout.Unobserved},
		{"missing pod", "spec: {replicas: 2}, status: {" + one + "}", rollout.Updating},
		{"old pod", "status: {replicas: 2, updatedReplicas: 1, availableReplicas: 2}", rollout.Updating},
		{"surplus pod", "status: {replicas: 2, updatedReplicas: 2, availableReplicas: 2}", rollout.ScalingDown},
		{"within minReadySeconds", "status: {replicas: 1, updatedReplicas: 1, readyReplicas: 1}", rollout.Unavailable},
		{"paused halfway", "spec: {paused: true}, status: {replicas: 1, availableReplicas: 1}", rollout.Updating},
		{"paused afterwards", checked + "spec: {paused: true}, status: {" + one + ", " + completed + "}", rollout.Finished},
		{"checks without replicas", checked + "spec: {replicas: 0}, status: {" + observing + "}", rollout.Checking},
		{"rolled back", checked + "status: {" + one + ", " + stalled + "}", rollout.Failed},
		{"annotation removed", "status: {" + one + ", " + stalled + "}", rollout.Finished},
	})
}

func TestStageOfStatefulSet(t *testing.T) {
	const (
		oneUpdated = "status: {replicas: 3, updatedReplicas: 1, availableReplicas: 3}"
		halted     = "conditions: [{type: Stalled, status: 'True', reason: RolloutHalted}]"
	)
	partition := func(n string) string {
		return "spec: {replicas: 3, updateStrategy: {rollingUpdate: {partition: " + n + "}}}, "
	}
	testStages(t, func() metav1.Object { return &appsv1.StatefulSet{} }, []stageCase{
		{"complete", "status: {replicas: 1, updatedReplicas: 1, availableReplicas: 1}", rollout.Finished},
		{"new spec", "metadata: {generation: 1}, spec: {replicas: 0}", rollout.Unobserved},
		{"partition reached", partition("2") + oneUpdated, rollout.Finished},
		{"partition not reached", partition("1") + oneUpdated, rollout.Updating},
		{"partition above the replicas", partition("9") + "status: {replicas: 3, availableReplicas: 3}", rollout.Finished},
		{"unavailable below the partition", partition("2") + "status: {replicas: 3, updatedReplicas: 1, availableReplicas: 2}", rollout.Unavailable},
		{"OnDelete", "spec: {replicas: 3, updateStrategy: {type: OnDelete}}, " + oneUpdated, rollout.Updating},
		{"surplus pod", "status: {replicas: 2, updatedReplicas: 2, availableReplicas: 2}", rollout.ScalingDown},
		{"halted", checked + "status: {" + halted + "}", rollout.Failed},
	})
}

func TestStageOfDaemonSet(t *testing.T) {
	const (
		two      = "desiredNumberScheduled: 2, currentNumberScheduled: 2, "
		awaiting = "conditions: [{type: Progressing, status: 'True', reason: RolloutAwaitingApproval}]"
	)
	testStages(t, func() metav1.Object { return &appsv1.DaemonSet{} }, []stageCase{
		{"complete", "status: {" + two + "updatedNumberScheduled: 2, numberAvailable: 2}", rollout.Finished},
		{"no nodes", "", rollout.Finished},
		{"new spec", "metadata: {generation: 1}", rollout.Unobserved},
		{"old pod", "status: {" + two + "updatedNumberScheduled: 1, numberAvailable: 2}", rollout.Updating},
		{"OnDelete", "spec: {updateStrategy: {type: OnDelete}}, status: {" + two + "numberAvailable: 2}", rollout.Updating},
		{"unavailable pod", "status: {" + two + "updatedNumberScheduled: 2, numberAvailable: 1}", rollout.Unavailable},
		{"awaiting approval", checked + "status: {" + awaiting + "}", rollout.Checking},
	})
}

func TestStateOverridesTheConditions(t *testing.T) {
	in := func(phase rollout.Phase) *rollout.Revision {
		return &rollout.Revision{State: &rollout.State{Phase: phase}}
	}
	progress := rollout.Progress{Observed: true, Phase: rollout.Halted}
	for revision, want := range map[*rollout.Revision]rollout.Stage{
		nil:                    rollout.Unobserved,
		{}:                     rollout.Finished,
		in(rollout.Observing):  rollout.Checking,
		in(rollout.Succeeded):  rollout.Finished,
		in(rollout.RolledBack): rollout.Failed,
	} {
		if got := progress.At(revision).Stage(); got != want {
			t.Errorf("%+v: got %s, want %s", revision, got, want)
		}
	}
}
