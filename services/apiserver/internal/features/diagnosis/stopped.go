package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/instant"
)

// stoppedByUser reports whether a Service selects only Compose services that a user has stopped.
func (s *scan) stoppedByUser(service *corev1.Service) (stopped bool) {
	if s.stoppedInPlace(service) {
		return true
	}
	for m := range s.templates(service.Namespace).matching(numbering.TemplateSelector(service.Spec.Selector)) {
		stopped = composemeta.Stopped(m.Object())
		if !stopped {
			break
		}
	}
	return stopped
}

// scaledToZero returns the first workload of a Service if all its workloads have zero replicas, or nil.
func (s *scan) scaledToZero(service *corev1.Service) (first *podTemplate) {
	for m := range s.templates(service.Namespace).matching(numbering.TemplateSelector(service.Spec.Selector)) {
		t := m.Item.(podTemplate)
		switch {
		case t.ref.kind == jobs, t.ref.kind == cronJobs: // A Job often has the labels of its application.
		case t.ref.kind == daemonSets, rollout.ProgressOf(t.workload).Desired > 0:
			return nil
		case first == nil:
			first = &t
		}
	}
	return first
}

// stoppedInPlace reports whether a user has stopped the container of a Compose service in all its pods.
func (s *scan) stoppedInPlace(service *corev1.Service) (stopped bool) {
	if !composemeta.Managed(service) {
		return false
	}
	for m := range s.space(service.Namespace).pods.matching(service.Spec.Selector) {
		pod := as[corev1.Pod](m.Object())
		stopped = pod != nil && slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
			// The services that share a pod also share its ports, so any of them may be the one that listens.
			return podstate.StoppedOnRequest(&c)
		})
		if !stopped {
			break
		}
	}
	return stopped
}

// roleOf is a composerole.Finder.
func (s *scan) roleOf(pod *corev1.Pod, container string) composerole.Role {
	space := s.space(pod.Namespace)
	if space.roles == nil {
		var objects []metav1.Object
		for _, resource := range RoleResources() {
			for item := range s.source.Items(resource, pod.Namespace) {
				objects = append(objects, item.Object())
			}
		}
		space.roles = composerole.NewNamespace(objects)
	}
	return space.roles.Of(pod, container)
}

// RoleResources returns the resources from which the roles of Compose services are derived.
func RoleResources() []string {
	return []string{deployments.resource, daemonSets.resource, jobs.resource, cronJobs.resource, services.resource}
}

// exitedServers reports the servers that have exited with code 0 and stay stopped, unless their workload has another problem.
func (s *podRules) exitedServers(space *space) {
	// working counts the pods of a workload that work, and whose servers all run.
	working := map[*problem]int{}
	for _, m := range space.exited {
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		p := s.stopped(pod, composerole.Finder(s.roleOf).ExitedServers(pod))
		if p == nil {
			continue
		}
		if known := s.blamed[p.subject]; known != nil && known.cause != finding.Stopped {
			continue
		}
		p = s.report(p)
		if _, counted := working[p]; !counted {
			working[p] = s.readyPods(space, p.subject)
		}
		if m.works() {
			working[p]--
		}
	}
	for p, n := range working {
		if n > 0 {
			p.health = degraded
		}
	}
}

// stoppedBackend returns the problem of a Service without active pods whose pod has completed, or nil. Unless the pod is a
// server, only a route that uses the Service reports the problem: a task that has finished has a ClusterIP Service too.
func (s *serviceRules) stoppedBackend(service *corev1.Service) *problem {
	for m := range s.space(service.Namespace).completed.matching(service.Spec.Selector) {
		pod := as[corev1.Pod](m.Object())
		if pod == nil {
			continue
		}
		if p := s.stopped(pod, composerole.Completed(pod)); p != nil {
			return cmp.Or(s.found[p.id], p)
		}
	}
	return nil
}

// stopped returns the problem of the first of a pod's completed containers, or nil.
func (s *scan) stopped(pod *corev1.Pod, completed []corev1.ContainerStatus) *problem {
	if len(completed) == 0 {
		return nil
	}
	c := &completed[0]
	w := s.workloadOf(pod)
	owner := lookUp(s, w)
	since := instant.Latest(pod.CreationTimestamp.Time, c.State.Terminated.FinishedAt.Time)
	if !s.past(since, shortGrace) || (owner != nil && (composemeta.Stopped(owner) || isUpdating(w, owner))) {
		return nil
	}
	p := &problem{
		id:      w.id(finding.Stopped),
		cause:   finding.Stopped,
		subject: w,
		health:  failing,
		since:   since,
		title:   w.name + " has stopped",
		explanation: fmt.Sprintf("Container %s of pod %s has exited with code 0, and its restart policy keeps it stopped. "+
			"It accepts no connections.", c.Name, pod.Name),
		next:    "If it is a server, change the pod template so that the container is always restarted.",
		command: w.edit(),
		log:     logOfExit(pod, c),
	}
	if owner != nil {
		adviseCompose(p, owner, composerole.ServiceName(owner, c.Name))
	}
	return p
}

// isUpdating reports whether a rollout is about to replace a workload's completed pods.
func isUpdating(w ref, workload metav1.Object) bool {
	if w.kind != deployments && w.kind != daemonSets {
		return false
	}
	progress := rollout.ProgressOf(workload)
	return progress.Stage() == rollout.Updating && !progress.Paused
}

// adviseCompose replaces the advice for a stopped container that is a Compose service. service is empty for any other.
func adviseCompose(p *problem, workload metav1.Object, service string) {
	if service == "" {
		return
	}
	p.title = service + " has stopped"
	p.next = "If it is a server, start it again, and set `restart: unless-stopped` in the Compose file. " +
		"If it is a task that has finished, stop it, and set `restart: \"no\"` for its next run."
	p.command = onService(advice.Start, p.subject, workload, service).or(onService(advice.Stop, p.subject, workload, service))
}

// onService returns an action on a Compose service.
func onService(k advice.Kind, r ref, workload metav1.Object, service string) command {
	project := advice.ComposeProject(r.namespace, workload.GetLabels()[composemeta.ProjectLabel])
	return r.permits("patch", advice.Action{Kind: k, Target: project, Part: service})
}

// finalExit returns the problem of a container that has failed, and that Docker's restart policy keeps stopped.
func (s *podRules) finalExit(p *podGroup) *problem {
	c, exit := p.container, p.container.State.Terminated
	out := s.crash(p)
	if out.log != nil { // Otherwise the container could not start.
		out.explanation = s.explanationOf(p.pod, advice.OfExit(p.pod, c.Name, exit))
	}
	if out.cause == finding.CrashLoop {
		out.cause = finding.Stopped
		out.title = c.Name + " has failed"
	}
	out.explanation += " Its restart policy keeps it stopped."
	out.next += " Then start the service. To restart it automatically, set `restart: unless-stopped`."
	if owner := lookUp(s.scan, p.workload); owner != nil && composemeta.Managed(owner) {
		out.command = out.command.or(onService(advice.Start, p.workload, owner, composerole.ServiceName(owner, c.Name)))
	}
	return out
}
