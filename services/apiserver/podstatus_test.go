package apiserver_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
)

// TestReportedStatusKeepsMetadata has a node report a pod's status with the metadata that
// its agent knows, which is older than what a user has changed.
func TestReportedStatusKeepsMetadata(t *testing.T) {
	t.Parallel()
	ctx, server := sdkContext(t), startServer(t)
	users := server.client(t, pki.AdminIdentity()).CoreV1().Pods("default")
	nodes := server.client(t, pki.NodeIdentity("n1")).CoreV1().Pods("default")
	known, err := users.Create(ctx, &corev1.Pod{Name: "web", Spec: corev1.PodSpec{
		NodeName: "n1", Containers: []corev1.Container{{Name: "a", Image: "a"}}}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	changed := known.DeepCopy()
	changed.Labels, changed.Annotations = map[string]string{"a": "b"}, map[string]string{"c": "d"}
	if changed, err = users.Update(ctx, changed, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	known.ResourceVersion, known.Status.Phase = changed.ResourceVersion, corev1.PodRunning
	got, err := nodes.UpdateStatus(ctx, known, metav1.UpdateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if got.Status.Phase != corev1.PodRunning || got.Labels["a"] != "b" || got.Annotations["c"] != "d" {
		t.Errorf("labels %v, annotations %v, %s", got.Labels, got.Annotations, got.Status.Phase)
	}
}
