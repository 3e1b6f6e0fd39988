package translate

import (
	"cmp"
	"strconv"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// restartOf returns the service's restart policy in the terms of the key restart, and its limit on attempts or 0.
func restartOf(s *service) (policy string, attempts int32) {
	renamed := map[string]string{"none": "no", "any": "always"}
	if deployed := deployOf(s).RestartPolicy; deployed != nil {
		return cmp.Or(renamed[deployed.Condition], deployed.Condition), count(ptr.Deref(deployed.MaxAttempts, 0))
	}
	policy, limit, _ := strings.Cut(s.Restart, ":")
	number, _ := strconv.ParseUint(limit, 10, 31) // Docker also takes anything else for no limit.
	return cmp.Or(renamed[policy], policy), count(number)
}

// setRestart gives a service's container Docker's restart policy. Outside a Job, "no" is OnFailure with a limit of 0: with
// Never, the pod would fail and be replaced.
func (c *container) setRestart() {
	c.docker.Restart = &dockercompat.RestartOptions{}
	policy, attempts := restartOf(c.service)
	c.checkRestart(policy, attempts)
	never := policy == "" || policy == "no"
	switch {
	case never && c.pod.isJob:
		return
	case never:
		c.docker.Restart.Limit = new(int32(0))
	case policy != "on-failure" && !c.runsOnce(c.service):
		return
	case attempts > 0:
		c.docker.Restart.Limit = &attempts
	}
	c.RestartPolicy = new(corev1.ContainerRestartPolicyOnFailure)
	if !c.pod.isJob {
		c.pod.Annotations[dockercompat.KeepCompleted] = "true"
	}
}

func (c *container) checkRestart(policy string, attempts int32) {
	at := c.at.At("restart")
	deployed := deployOf(c.service).RestartPolicy
	if deployed != nil {
		at = c.at.At("deploy", "restart_policy")
	}
	switch {
	case deployed != nil && policy == "":
		c.warn(at, "without a condition, the service never restarts, as in Docker Compose; add condition: any or on-failure")
	case attempts > 0 && policy != "on-failure" && !c.runsOnce(c.service):
		c.warn(at, "the limit of %d restarts has no effect, because it applies only to on-failure", attempts)
	}
}

// setJobRetries lets a Job with a restart policy replace a disrupted pod. The agent handles the failures of containers.
func setJobRetries(p *pod, spec *batchv1.JobSpec) {
	policy, _ := restartOf(p.first())
	if policy == "" || policy == "no" {
		return
	}
	disrupted := batchv1.PodFailurePolicyOnPodConditionsPattern{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue}
	spec.PodFailurePolicy = &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
		Action:          batchv1.PodFailurePolicyActionIgnore,
		OnPodConditions: []batchv1.PodFailurePolicyOnPodConditionsPattern{disrupted},
	}}}
}
