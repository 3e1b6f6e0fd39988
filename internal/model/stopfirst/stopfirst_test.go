package stopfirst_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/stopfirst"
)

func TestDeployment(t *testing.T) {
	rolling := func(surge string) appsv1.DeploymentStrategy {
		return appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.Parse(surge))}}
	}
	for name, tt := range map[string]struct {
		replicas int32
		strategy appsv1.DeploymentStrategy
		want     bool
	}{
		"Recreate":                       {3, appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}, true},
		"one replica without surge":      {1, rolling("0"), true},
		"a surge of 0%":                  {1, rolling("0%"), true},
		"a percentage is rounded up":     {1, rolling("25%"), false},
		"several replicas without surge": {2, rolling("0"), false},
	} {
		d := &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Replicas: &tt.replicas, Strategy: tt.strategy}}
		if got := stopfirst.Deployment(d); got != tt.want {
			t.Errorf("%s: stops first = %t, want %t", name, got, tt.want)
		}
	}
}

func TestDaemonSetStopsFirstUnlessItSurges(t *testing.T) {
	d := &appsv1.DaemonSet{}
	if !stopfirst.DaemonSet(d) {
		t.Error("a DaemonSet without surge does not stop first")
	}
	d.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxSurge: new(intstr.FromInt32(1))}
	if stopfirst.DaemonSet(d) {
		t.Error("a DaemonSet with surge stops first")
	}
}
