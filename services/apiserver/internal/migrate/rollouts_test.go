package migrate_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestRolloutStatesAreCompleted(t *testing.T) {
	const old = `{"phase":"Starting","message":"Step 1 of 1. The pods are not replaced, because the PVC was deleted.",` +
		`"rejection":"pods \"a\" is forbidden: exceeded quota: q"}`
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: map[string]string{rollout.StateAnnotation: old}}
	setKey := state.Key{Resource: "replicasets.apps", Namespace: "shop", Name: "web"}
	revisionKey := state.Key{Resource: "controllerrevisions.apps", Namespace: "shop", Name: "web"}
	c := newRecords(t)
	c.putObject(setKey, &appsv1.ReplicaSet{ObjectMeta: meta})
	c.putObject(revisionKey, &appsv1.ControllerRevision{ObjectMeta: meta})
	c.toFloor(nil)

	var set appsv1.ReplicaSet
	var revision appsv1.ControllerRevision
	c.getObject(setKey, &set)
	c.getObject(revisionKey, &revision)
	want := rollout.Hold{Reason: "the PVC was deleted", PhaseMessage: "Step 1 of 1."}
	for _, got := range []*rollout.State{rollout.StateOf(&set), rollout.StateOf(&revision)} {
		if !got.Held() || *got.Hold != want || got.RejectionCause != rollout.QuotaExceeded || got.Phase != rollout.Starting {
			t.Errorf("the state has become %s", got)
		}
	}
}

func TestCompleteRolloutsOfPausedDeploymentsAreRecorded(t *testing.T) {
	key := state.Key{Resource: "deployments.apps", Namespace: "shop", Name: "web"}
	at := metav1.NewTime(time.Unix(1000, 0))
	for message, want := range map[string]int{"Deployment is paused after a complete rollout": 2, "Deployment is paused": 1} {
		d := &appsv1.Deployment{Namespace: "shop", Name: "web"}
		d.Status.Conditions = []appsv1.DeploymentCondition{
			{Type: appsv1.DeploymentProgressing, Status: corev1.ConditionUnknown, Message: message, LastUpdateTime: at},
		}
		c := newRecords(t)
		c.putObject(key, d)
		c.toFloor(nil)

		var stored appsv1.Deployment
		c.getObject(key, &stored)
		conditions := stored.Status.Conditions
		if len(conditions) != want {
			t.Fatalf("%s: the conditions are %v", message, conditions)
		}
		for _, added := range conditions[1:] {
			if added.Type != rollout.Condition || added.Status != corev1.ConditionFalse || !added.LastUpdateTime.Equal(&at) {
				t.Errorf("the added condition is %v", added)
			}
		}
	}
}
