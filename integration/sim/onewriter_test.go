package sim_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// The replacement could start on the other node, whose agent does not know the old pod.
func TestReplacementWaitsForAWriterOnSharedStorage(t *testing.T) {
	for strategy, want := range map[appsv1.DeploymentStrategyType]int{
		appsv1.RecreateDeploymentStrategyType:      1,
		appsv1.RollingUpdateDeploymentStrategyType: 2,
	} {
		t.Run(string(strategy), func(t *testing.T) {
			simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
				db := sim.Deployment("db", 1)
				db.Spec.Strategy.Type = strategy
				spec := &db.Spec.Template.Spec
				spec.Volumes = []corev1.Volume{sharedVolume(t, c)}
				spec.Containers[0].Command = []string{"linger", "20"}
				spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
				sim.Create(c, db)
				c.Settled(30 * time.Second)
				old := must(c.Pods(t.Context(), "db"))[0]
				if err := sdk.Delete[*corev1.Pod](t.Context(), c.Client, old.Namespace, old.Name, sdk.DeleteOptions{}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(19 * time.Second)
				if pods := must(c.Pods(t.Context(), "db")); len(pods) != want {
					t.Errorf("%d pods exist while the old pod stops, want %d", len(pods), want)
				}
				c.Settled(10 * time.Second)
			})
		})
	}
}

// sharedVolume creates a ReadWriteMany volume with its PVC.
func sharedVolume(t *testing.T, c *sim.Cluster) corev1.Volume {
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	source := corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: t.TempDir()}}
	sim.Create(c, &corev1.PersistentVolume{
		Name: "shared",
		Spec: corev1.PersistentVolumeSpec{AccessModes: modes, Capacity: size, PersistentVolumeSource: source},
	})
	sim.Create(c, &corev1.PersistentVolumeClaim{
		Namespace: "default", Name: "shared",
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: modes, StorageClassName: new(""), VolumeName: "shared", Resources: corev1.VolumeResourceRequirements{Requests: size},
		},
	})
	claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "shared"}
	return corev1.Volume{Name: "data", PersistentVolumeClaim: claim}
}
