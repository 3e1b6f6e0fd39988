package cli_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestStatus(t *testing.T) {
	client := startWithHistory(t)
	prints(t, 0, "status", "^No problems found.\n$")

	pods := client.CoreV1().Pods("default")
	pod := succeeds(pods.Create(t.Context(), &corev1.Pod{Name: "job",
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "busybox"}}}}, metav1.CreateOptions{}))
	pod.Status.Phase, pod.Status.Message = corev1.PodFailed, "Red \x1b[31m"
	succeeds(pods.UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}))
	out := prints(t, 1, "status", `DEGRADED  job failed \(namespace default, for \d+s\)`, `Red \\x1b\[31m`, `\$ muster logs`, "found 1 problem")
	if strings.Contains(out, "\x1b") {
		t.Errorf("the output has an escape sequence: %q", out)
	}
	prints(t, 1, "status -o json", `"cause": "PodFailed"`, `"total": 1`)
	prints(t, 1, "status -A -n kube-system", "job failed")
	prints(t, 1, "status -n typo", `namespace "typo" does not exist`)
	prints(t, 0, "status -n kube-system", "No problems found in namespace kube-system.")
}

func TestStatusNoticeIsDismissed(t *testing.T) {
	client := startWithHistory(t)
	labels := map[string]string{"app": "db"}
	claim := &corev1.PersistentVolumeClaim{Name: "data"}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	succeeds(client.CoreV1().PersistentVolumeClaims("default").Create(t.Context(), claim, metav1.CreateOptions{}))
	db := &appsv1.Deployment{Name: "db"}
	db.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	db.Spec.Template.Labels = labels
	source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	db.Spec.Template.Spec = corev1.PodSpec{
		Containers: []corev1.Container{{Name: "c", Image: "busybox", VolumeMounts: []corev1.VolumeMount{{Name: "v", MountPath: "/v"}}}},
		Volumes:    []corev1.Volume{{Name: "v", VolumeSource: source}},
	}
	succeeds(client.AppsV1().Deployments("default").Create(t.Context(), db, metav1.CreateOptions{}))

	out := prints(t, 0, "status", "No problems found", `NOTICE    Updates of db run two writers on one volume \(namespace default\)`)
	_, dismiss, _ := strings.Cut(strings.TrimSpace(out), "To hide this notice: muster ")
	prints(t, 1, "status --dismiss typo", `no notice "typo"`)
	out = prints(t, 0, dismiss, "hidden for a year")
	prints(t, 0, "status", "^No problems found.\n$")
	prints(t, 0, strings.TrimPrefix(strings.Split(out, "`")[1], "muster "), "has ended")
	prints(t, 0, "status", "NOTICE")
}
