package admission

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/model/buildimage"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/restart"
)

// restartedAt is the annotation with which `kubectl rollout restart` replaces a workload's pods.
const restartedAt = "kubectl.kubernetes.io/restartedAt"

// checkTemplate checks a pod or pod template that a namespace's user writes. old is nil for a new object.
func checkTemplate(r *Request, template, old *corev1.PodTemplateSpec) error {
	if template == nil || (old != nil && !changesProgram(r, template, old)) {
		return nil
	}
	if err := checkImages(r, template, old); err != nil {
		return err
	}
	violations, err := BeyondBaseline(&template.ObjectMeta, &template.Spec)
	if err != nil || violations == "" {
		return err
	}
	remedy := "remove these settings"
	if r.Subresource == "ephemeralcontainers" {
		remedy = "use `kubectl debug --profile baseline` on a pod that meets the level"
	}
	return denyUnlessPrivileged(r, violatesBaseline(violations), remedy)
}

func violatesBaseline(violations string) string {
	return fmt.Sprintf(`violates PodSecurity "baseline:latest": %.2000s`, violations)
}

// denyBoundary rejects a request, with the finding by which clients recognize the plugin.
func denyBoundary(r *Request, err error) error {
	return r.Forbidden(finding.RejectedBy(finding.NeedsClusterPermission, finding.Subject{}, err).Wrap(err))
}

// changesProgram reports whether an update could change what runs with the pods' privileges.
func changesProgram(r *Request, template, old *corev1.PodTemplateSpec) bool {
	if _, isPod := r.Object.(*corev1.Pod); isPod { // The other fields that could are immutable.
		return securityChanges(&template.Spec, &old.Spec) || changesHook(template.Annotations, old.Annotations)
	}
	return !equality.Semantic.DeepEqual(withoutRestart(template), withoutRestart(old))
}

// changesHook reports whether an update sets a backup hook, which the server runs in the pod.
func changesHook(annotations, old map[string]string) bool {
	for key, value := range annotations {
		if strings.Contains(key, backuphook.Domain) && value != old[key] {
			return true
		}
	}
	return false
}

// withoutRestart omits the time of a restart, which does no more than the deletion of the pods. Any other value stays,
// because a container can read it through the downward API.
func withoutRestart(template *corev1.PodTemplateSpec) *corev1.PodTemplateSpec {
	if _, err := time.Parse(time.RFC3339, template.Annotations[restartedAt]); err != nil {
		return template
	}
	stripped := *template
	stripped.Annotations = maps.Clone(template.Annotations)
	delete(stripped.Annotations, restartedAt)
	return &stripped
}

// checkImages rejects a new reference to another namespace's private image, even in a privileged namespace.
func checkImages(r *Request, template, old *corev1.PodTemplateSpec) error {
	had := map[string]bool{}
	if old != nil {
		for _, image := range buildimage.In(&old.Spec) {
			had[image] = true
		}
	}
	for _, image := range buildimage.In(&template.Spec) {
		owner, private := buildimage.Owner(strings.TrimSpace(image))
		if private && owner != r.Namespace && !had[image] {
			return denyBoundary(r, fmt.Errorf("uses the private image %.300q of namespace %.63q, which %s: "+
				"build the image in namespace %s, or push it under a name outside %s", image, owner, lacksPermission(r), r.Namespace, buildimage.Registry))
		}
	}
	return nil
}

// AdmitEntry checks an exec, an attach or a port forward. The object of r is the pod.
func (c *Chain) AdmitEntry(r *Request) error {
	pod, ok := r.Object.(*corev1.Pod)
	if !ok || !c.hasBoundary(r) || c.boundary.mayEverywhere(r) {
		return nil
	}
	if r.Subresource == "portforward" && !pod.Spec.HostNetwork { // With hostNetwork, it reaches the node's loopback address.
		return nil
	}
	violations, err := BeyondBaseline(&pod.ObjectMeta, withoutFinishedInit(pod))
	if err != nil || violations == "" {
		return err
	}
	return denyUnlessPrivileged(r, "the request enters a pod that "+violatesBaseline(violations), "use another pod")
}

// withoutFinishedInit omits the init containers that no request can enter any more, such as those with which a service mesh
// configures the pod's network.
func withoutFinishedInit(pod *corev1.Pod) *corev1.PodSpec {
	spec := pod.Spec
	spec.InitContainers = slices.DeleteFunc(slices.Clone(spec.InitContainers), func(c corev1.Container) bool {
		hasSucceeded := slices.ContainsFunc(pod.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool {
			return s.Name == c.Name && s.State.Terminated != nil && s.State.Terminated.ExitCode == 0
		})
		return hasSucceeded && !restart.Sidecar(&c) && !restart.AllPossible(&pod.Spec)
	})
	return &spec
}
