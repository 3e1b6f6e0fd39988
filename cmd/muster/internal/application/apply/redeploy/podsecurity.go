package redeploy

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/sdk"
)

// guardPods rejects a workload whose pods Pod Security would deny. The server only warns, and the workload's controller
// may delete the old pods first. Other rejections of the pod do not count, because the apply may remove their causes.
func (a *Adapter) guardPods(ctx context.Context, m manifest.Manifest) error {
	pod := samplePod(m)
	if pod == nil {
		return nil
	}
	pod.Namespace = cmp.Or(m.Namespace, a.Namespace)
	var tx sdk.Transaction
	for _, other := range a.Manifests {
		if other.Group == "" && other.Kind == "Namespace" && other.Name == pod.Namespace {
			tx.Add(sdk.ApplyOp[*corev1.Namespace](a.Manager, other.JSON, a.Options...))
		}
	}
	_, err := tx.Create(pod).DryRun(ctx, a.Inventory.Client)
	if finding.First(finding.OfRejection(err)).Args.Fault != finding.PodSecurity {
		return nil
	}
	return fmt.Errorf("%s\nchange the pod template, or have an administrator run: "+
		"kubectl label --overwrite namespace %s pod-security.kubernetes.io/enforce=privileged", sdk.Reason(err), pod.Namespace)
}

// samplePod returns a workload's pod without its references to objects that may not exist yet, or nil.
// Its name is fixed, so that a retry has the same error, which a runner does not report again.
func samplePod(m manifest.Manifest) *corev1.Pod {
	if m.Group != "apps" && m.Group != "batch" {
		return nil
	}
	workload, _ := prune.Decode(m.JSON) // The server reports an invalid manifest.
	template := workload.Template()
	if template == nil {
		return nil
	}
	pod := &corev1.Pod{Name: m.Name, Labels: template.Labels, Annotations: template.Annotations, Spec: template.Spec}
	pod.Spec.ServiceAccountName = "default"
	pod.Spec.PriorityClassName = ""
	if set, ok := workload.Object.(*appsv1.StatefulSet); ok {
		for _, claim := range set.Spec.VolumeClaimTemplates {
			source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}}
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: claim.Name, VolumeSource: source})
		}
	}
	return pod
}
