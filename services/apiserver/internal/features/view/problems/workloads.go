package problems

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// workloadRules finds the problems that no pod shows, such as pods that cannot be created.
type workloadRules struct{ *scan }

func (s *workloadRules) run() {
	s.deployments()
	s.statefulSets()
	s.daemonSets()
	s.jobs()
	s.cronJobs()
	s.autoscalers()
}

// severity is the health of a workload that lacks some of its pods.
func severity(ready int32) viewv1.Health {
	if ready == 0 {
		return failing
	}
	return degraded
}

func (s *workloadRules) deployments() {
	for d := range each[appsv1.Deployment](s.scan, deployments, s.namespace, healthy, inactive) {
		r, conditions := deployments.of(d), map[appsv1.DeploymentConditionType]appsv1.DeploymentCondition{}
		for _, c := range d.Status.Conditions {
			conditions[c.Type] = c
		}
		if c := conditions[appsv1.DeploymentReplicaFailure]; c.Status == corev1.ConditionTrue && c.Reason == "FailedCreate" {
			s.cannotCreate(r, c.Message, c.LastTransitionTime.Time, severity(d.Status.ReadyReplicas))
		}
		s.failedRollout(deployments, d, d.Status.ReadyReplicas)
		if c := conditions[appsv1.DeploymentProgressing]; c.Status == corev1.ConditionFalse && s.blamed[r] == nil && !d.Spec.Paused && d.Status.ObservedGeneration >= d.Generation {
			s.report(&problem{cause: "RolloutStalled", subject: r, health: severity(d.Status.ReadyReplicas), since: c.LastTransitionTime.Time,
				title: "The rollout of " + d.Name + " has stalled",
				explanation: fmt.Sprintf("%d of %s are updated, and %d are available. %s", d.Status.UpdatedReplicas, count(int(ptr.Deref(d.Spec.Replicas, 1)), "replica"),
					d.Status.AvailableReplicas, sentence(c.Message)),
				next: "Check the new pods, or roll back with `kubectl rollout undo`.", command: r.describe()})
		}
	}
}

func (s *workloadRules) statefulSets() {
	for set := range each[appsv1.StatefulSet](s.scan, statefulSets, s.namespace, healthy, inactive) {
		s.failedRollout(statefulSets, set, set.Status.ReadyReplicas)
		if set.Status.Replicas < ptr.Deref(set.Spec.Replicas, 1) {
			s.failedCreate(statefulSets, set, statefulSets.of(set), severity(set.Status.ReadyReplicas))
		}
	}
}

func (s *workloadRules) daemonSets() {
	for set := range each[appsv1.DaemonSet](s.scan, daemonSets, s.namespace, healthy, inactive) {
		s.failedRollout(daemonSets, set, set.Status.NumberReady)
		if set.Status.CurrentNumberScheduled < set.Status.DesiredNumberScheduled || set.Status.UpdatedNumberScheduled < set.Status.DesiredNumberScheduled {
			s.failedCreate(daemonSets, set, daemonSets.of(set), severity(set.Status.NumberReady))
		}
	}
}

// failedCreate reports a controller's FailedCreate event, unless the controller has created something since.
func (s *workloadRules) failedCreate(k kind, obj metav1.Object, subject ref, health viewv1.Health) {
	if last := s.lastEvent(k, obj, "FailedCreate", "SuccessfulCreate"); last != nil && last.Reason == "FailedCreate" {
		s.cannotCreate(subject, last.Message, s.began(k, obj, last), health)
	}
}

// cannotCreate reports that the API server rejects a workload's pods.
func (s *workloadRules) cannotCreate(r ref, message string, since time.Time, health viewv1.Health) {
	if !s.past(since, shortGrace) || strings.Contains(message, "because it is being terminated") {
		return
	}
	if _, why, ok := strings.Cut(message, " is forbidden: "); ok { // The prefix has a random pod name.
		message = why
	}
	p := &problem{id: rejectionID(r, message), cause: "PodsRejected", subject: r, health: health, since: since, title: r.name + " cannot create pods",
		explanation: "The API server rejects the pods: " + quote(message), next: "Change the pod template so that the pods are admitted.", command: r.edit()}
	if name := between(message, `serviceaccount "`, `" not found`); name != "" {
		p.id, p.cause, p.title = identify("MissingServiceAccount", r.namespace, name), "MissingServiceAccount", "ServiceAccount "+name+" is missing"
		p.explanation = fmt.Sprintf("%s cannot create pods, because their ServiceAccount %s does not exist.", r.name, name)
		p.next = "Create the ServiceAccount, or correct serviceAccountName."
		p.command = serviceAccounts.in(r.namespace).needs("create", shell("kubectl create serviceaccount %s -n %s", name, r.namespace))
	} else if name := between(message, `failed calling webhook "`, `"`); name != "" {
		p.id, p.command = identify(p.cause, "webhook", name), forAdmin("kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations")
		p.next = "Repair the webhook's server, or delete the webhook's configuration if you have uninstalled it."
	} else if name := between(message, "exceeded quota: ", ","); name != "" {
		p.id, p.cause, p.title = identify("QuotaExceeded", r.namespace, name), "QuotaExceeded", "ResourceQuota "+name+" is exhausted"
		_, limit, _ := strings.Cut(message, "limited: ")
		p.explanation = fmt.Sprintf("%s cannot create pods. The next pod needs %s, but %s of %s is in use.", r.name,
			between(message, "requested: ", ", used"), between(message, "used: ", ", limited"), limit)
		p.next, p.command = "Raise the quota, or lower the requests or replicas in the namespace.", ref{quotas, r.namespace, name}.describe()
	}
	s.report(p)
}

// rejectionID identifies what rejects pods. The rest of a message depends on the workload.
func rejectionID(r ref, message string) string {
	if quota := between(message, "failed quota: ", ":"); quota != "" {
		return identify("PodsRejected", r.namespace, "quota", quota)
	}
	if strings.HasPrefix(message, "violates PodSecurity") {
		return identify("PodsRejected", r.namespace, "PodSecurity")
	}
	if class := between(message, "no PriorityClass with name ", " was found"); class != "" {
		return identify("PodsRejected", "PriorityClass", class)
	}
	return r.id("PodsRejected")
}

func (s *workloadRules) autoscalers() {
	for hpa := range each[autoscalingv2.HorizontalPodAutoscaler](s.scan, autoscalers, s.namespace) {
		r, target := autoscalers.of(hpa), hpa.Spec.ScaleTargetRef
		for _, c := range hpa.Status.Conditions {
			noRequest, period := strings.Contains(c.Message, "missing request for"), 2*grace
			if noRequest || c.Reason == "FailedGetScale" { // Only metrics take a while to appear.
				period = shortGrace
			}
			if c.Type != autoscalingv2.AbleToScale && c.Type != autoscalingv2.ScalingActive || c.Status != corev1.ConditionFalse ||
				c.Reason == "ScalingDisabled" || !s.past(c.LastTransitionTime.Time, period) {
				continue
			}
			// Pods that do not run have no metrics.
			if p := s.blamed[ref{kind{target.Kind, strings.ToLower(target.Kind) + "s.apps"}, hpa.Namespace, target.Name}]; p != nil && p.health == failing && !noRequest {
				s.blame(p, r)
				break
			}
			_, why, _ := strings.Cut(c.Message, ": ")
			p := &problem{cause: "CannotScale", subject: r, since: c.LastTransitionTime.Time, title: "Autoscaler " + hpa.Name + " cannot scale",
				explanation: fmt.Sprintf("The replicas of %s %s stay as they are: %s", target.Kind, target.Name, quote(cmp.Or(why, c.Message))),
				next:        "Check the autoscaler's target and metrics.", command: r.describe()}
			if noRequest {
				p.next = "Set a request for that resource on every container, because utilization is relative to the request."
			}
			s.report(p)
		}
	}
}
