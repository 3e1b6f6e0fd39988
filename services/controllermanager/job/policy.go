package job

import (
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// failureAction returns the action of the first rule that matches a failed pod and a message, or "".
func failureAction(policy *batchv1.PodFailurePolicy, pod *corev1.Pod) (action batchv1.PodFailurePolicyAction, why string) {
	if policy == nil {
		return "", ""
	}
	for i, rule := range policy.Rules {
		if rule.OnExitCodes != nil {
			if c := exited(pod, rule.OnExitCodes); c != nil {
				return rule.Action, fmt.Sprintf("Container %s for pod %s/%s failed with exit code %d matching %s rule at index %d",
					c.Name, pod.Namespace, pod.Name, c.State.Terminated.ExitCode, rule.Action, i)
			}
			continue
		}
		for _, have := range pod.Status.Conditions {
			if slices.Contains(rule.OnPodConditions, batchv1.PodFailurePolicyOnPodConditionsPattern{Type: have.Type, Status: have.Status}) {
				return rule.Action, fmt.Sprintf("Pod %s/%s has condition %s matching %s rule at index %d",
					pod.Namespace, pod.Name, have.Type, rule.Action, i)
			}
		}
	}
	return "", ""
}

// exited returns the failed container whose exit code matches the requirement.
func exited(pod *corev1.Pod, want *batchv1.PodFailurePolicyOnExitCodesRequirement) *corev1.ContainerStatus {
	for _, list := range [][]corev1.ContainerStatus{pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses} {
		for i, c := range list {
			if c.State.Terminated == nil || c.State.Terminated.ExitCode == 0 || (want.ContainerName != nil && *want.ContainerName != c.Name) {
				continue
			}
			if slices.Contains(want.Values, c.State.Terminated.ExitCode) == (want.Operator == batchv1.PodFailurePolicyOnExitCodesOpIn) {
				return &list[i]
			}
		}
	}
	return nil
}

// successRule finds the first rule that the succeeded indexes fulfil.
func successRule(policy *batchv1.SuccessPolicy, succeeded indexes, completions int) (rule int, met bool) {
	if policy == nil || len(succeeded) == 0 {
		return 0, false
	}
	for i, r := range policy.Rules {
		have, want := succeeded.count(), completions
		if r.SucceededIndexes != nil {
			named := parseIndexes(*r.SucceededIndexes, completions)
			if len(named) == 0 {
				continue // the Job was scaled below these indexes
			}
			have, want = named.common(succeeded), named.count()
		}
		if r.SucceededCount != nil {
			want = min(want, int(*r.SucceededCount))
		}
		if have >= want {
			return i, true
		}
	}
	return 0, false
}
