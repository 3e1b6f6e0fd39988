package safeguard_test

import (
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/safeguard"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/rollout"
)

func database(image string, available int32) *appsv1.Deployment {
	d := &appsv1.Deployment{Name: "db"}
	d.Spec.Replicas = new(int32(1))
	d.Status = appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: available}
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	d.Spec.Template.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: claim}}
	d.Spec.Template.Spec.Containers = []corev1.Container{{Image: image, VolumeMounts: []corev1.VolumeMount{{Name: "data"}}}}
	return d
}

func TestDatabaseNeverRollsBackToAnotherImage(t *testing.T) {
	var slow types.ServiceConfig
	slow.HealthCheck = &types.HealthCheckConfig{StartPeriod: new(types.Duration(10 * time.Minute))}
	for name, tc := range map[string]struct {
		live    *appsv1.Deployment
		timeout string
	}{
		"same image":             {database("new", 1), "12m0s"},
		"new image":              {database("old", 1), ""},
		"after a failed upgrade": {database("new", 0), ""},
	} {
		s := watched.SnapshotOf(tc.live)
		got := safeguard.Annotations(s, database("new", 0), []types.ServiceConfig{slow}, time.Second)
		if got[rollout.ReadyTimeoutAnnotation] != tc.timeout {
			t.Errorf("%s: annotations %v, want the timeout %q", name, got, tc.timeout)
		}
	}
}
