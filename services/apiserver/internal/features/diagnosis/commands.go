package diagnosis

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/gitstatus"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// command has the actions that perform a problem's next step, best first.
type command []step

// step is an action, with the permission that it needs.
type step struct {
	advice.Action
	// verb is empty for an action that only administrators can perform.
	verb string
	on   ref
}

// or adds alternatives.
func (c command) or(other command) command { return slices.Concat(c, other) }

// permits returns an action that needs a permission on this object, or on its kind if it has no name.
func (r ref) permits(verb string, a advice.Action) command { return command{{a, verb, r}} }

// needs is permits for a bare command.
func (r ref) needs(verb, text string) command { return r.permits(verb, advice.Bare(text)) }

// action returns an action on this object that needs a permission on this object.
func (r ref) action(k advice.Kind, verb string) command {
	return r.permits(verb, advice.Action{Kind: k, Target: r.target()})
}

func forAdmin(text string) command { return command{{Action: advice.Bare(text)}} }

// onCluster returns an administrator's action without a target.
func onCluster(k advice.Kind) command { return command{{Kind: k}} }

// permitted adds the permissions to the actions of a cause, or of another feature.
func permitted(actions ...advice.Action) (c command) {
	for _, a := range actions {
		t := a.Target
		switch {
		case a.Kind == advice.AddRegistryLogin:
			c = c.or(secrets.in(t.Namespace).permits("create", a))
		case a.Kind == advice.RollBack && t.Resource == advice.Compose:
			c = c.or(recordOf(application.Compose, t).permits("update", a))
		case a.Kind == advice.RollBack && t.Resource == advice.Manifests:
			c = c.or(recordOf(application.Manifests, t).permits("update", a))
		case t.Resource == advice.Git:
			c = c.or(ref{configMaps, t.Namespace, gitstatus.Name(t.Name)}.permits("patch", a))
		case t.Name != "":
			c = c.or(ref{kind{t.Kind, t.Resource}, t.Namespace, t.Name}.permits("update", a))
		default:
			c = append(c, step{Action: a})
		}
	}
	return c
}

// recordOf returns the Secret with an application's revisions.
func recordOf(k application.Kind, t advice.Target) ref {
	id := application.ID{Kind: k, Namespace: t.Namespace, Name: t.Name}
	return ref{secrets, id.Namespace, id.RecordName()}
}

// explainWith gives a problem the words of a cause, and puts the cause's actions first.
func (p *problem) explainWith(c advice.Cause) {
	p.cause = c.Code
	p.explanation = c.Explanation
	p.next = c.Next
	p.command = permitted(c.Actions...).or(p.command)
}

// may reports whether the caller may perform the first action of a command.
func (s *scan) may(c command) bool {
	switch {
	case len(c) == 0:
		return true
	case c[0].verb == "":
		return s.source.Admin()
	}
	return s.source.May(c[0].verb, c[0].on.kind.resource, c[0].on.namespace, c[0].on.name)
}

// advise returns a problem's next step, and the actions that the caller may perform.
func (s *scan) advise(p *problem) (next string, actions []*viewv1.Action) {
	const ask = " You lack the permission for this step, so ask an administrator."
	next = p.next
	repairs := s.source.Admin() || (p.subject.name != "" && s.may(p.subject.needs("patch", "")))
	hasCommand := strings.Contains(next, "`")
	lacksPermission := !s.may(p.command) || (hasCommand && !repairs)
	if lacksPermission && !p.namesAdmin {
		next += ask
	}
	offered := s.allowed(p.command)
	if len(offered) == 0 && len(p.command) > 0 && p.subject.name != "" {
		offered = s.allowed(p.subject.describe())
	}
	for _, a := range offered {
		m := a.Message()
		if s.editsService(a) {
			m.Command = "" // `kubectl edit` would cause drift. The dashboard opens the project's form.
		}
		if m.GetCommand() != "" || m.GetKind() != viewv1.ActionKind_ACTION_KIND_UNSPECIFIED {
			actions = append(actions, m)
		}
	}
	return next, actions
}

// editsService reports whether an action edits the workload of a Compose service.
func (s *scan) editsService(a advice.Action) bool {
	t := a.Target
	if a.Kind != advice.Edit || !strings.HasSuffix(t.Resource, ".apps") {
		return false
	}
	live := lookUp(s, ref{kind{t.Kind, t.Resource}, t.Namespace, t.Name})
	return live != nil && composemeta.Managed(live)
}

// allowed returns the distinct actions that the caller may perform.
func (s *scan) allowed(c command) (actions []advice.Action) {
	for i, candidate := range c {
		if s.may(c[i:]) && !slices.Contains(actions, candidate.Action) {
			actions = append(actions, candidate.Action)
		}
	}
	return actions
}

// firstCommand returns the command of the first action that has one.
func firstCommand(actions []*viewv1.Action) string {
	for _, a := range actions {
		if a.GetCommand() != "" {
			return a.GetCommand()
		}
	}
	return ""
}

func (r ref) target() advice.Target {
	return advice.Target{Resource: r.kind.resource, Kind: r.kind.name, Namespace: r.namespace, Name: r.name}
}

func (r ref) describe() command { return r.action(advice.Open, "get") }

// list returns the action that lists the objects of a kind.
func (r ref) list() command { return r.kind.in(r.namespace).action(advice.Open, "list") }

// edit returns the action that changes an object. Most fields of pods and Jobs are immutable.
func (r ref) edit() command {
	if r.kind == pods || r.kind == jobs {
		return r.describe()
	}
	return r.action(advice.Edit, "patch")
}

// explain returns the action that diagnoses a pod, a Service, a route, or the rollout of a workload.
func (r ref) explain() command { return r.action(advice.Explain, "get") }

// podLogs stands for the permission to read logs.
var podLogs = kind{pods.name, "pods/log"}

func logs(r ref) command {
	return podLogs.in(r.namespace).permits("get", advice.Action{Kind: advice.Logs, Target: r.target()})
}

func containerLogs(pod *corev1.Pod, container string) command {
	return podLogs.of(pod).permits("get", advice.Action{Kind: advice.Logs, Target: pods.of(pod).target(), Part: container})
}

// runLogs returns the logs of a Job or a CronJob, and for a CronJob also a new run.
func runLogs(r ref) command {
	if r.kind != cronJobs {
		return logs(r)
	}
	return logs(r).or(jobs.in(r.namespace).permits("create", advice.Action{Kind: advice.Run, Target: r.target()}))
}
