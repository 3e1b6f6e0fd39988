package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/instant"
)

// gitRules reports what the runners of Git sources have written to their statuses. A source has at most one problem of
// each cause, however many targets it has.
type gitRules struct {
	*scan
	// owned has the problems of the workloads that targets can deploy. It is nil until a target needs it.
	owned map[gitstatus.Owner][]ownedProblem
}

type ownedProblem struct {
	*problem
	// service names the workload in a Compose project.
	service string
}

// gitSource is a source whose Deployment and status the caller may list.
type gitSource struct {
	*gitStatus
	name   string
	runner *appsv1.Deployment
}

// run finds the sources through the summaries of Deployments, so it reads no ConfigMap in a cluster without sources.
func (s *gitRules) run() {
	previous := s.gitStatuses
	s.gitStatuses = gitStatuses{}
	for item := range s.source.Items(deployments.resource, s.namespace) {
		summary := item.Summary()
		name := summary.Labels.Get(gitstatus.Label)
		if name == "" || summary.Name != gitstatus.Name(name) || !s.source.MayList(configMaps.resource, summary.Namespace) {
			continue
		}
		source := gitSource{name: name, runner: as[appsv1.Deployment](item.Object())}
		if source.runner == nil || source.runner.DeletionTimestamp != nil {
			continue
		}
		configMap, _ := get[corev1.ConfigMap](s.scan, source.statusRef())
		source.gitStatus = previous[configMap]
		if source.gitStatus == nil {
			source.gitStatus = parseGitStatus(configMap)
		}
		s.gitStatuses[configMap] = source.gitStatus
		s.staleRunner(source, configMap)
		if !source.Suspended {
			s.failedSource(source)
			s.failedTargets(source)
			s.heldObjects(source)
		}
	}
}

func (g gitSource) statusRef() ref {
	return ref{configMaps, g.runner.Namespace, gitstatus.StatusName(g.name)}
}

// problem returns a problem without victims, because the deployed workloads keep running.
func (g gitSource) problem(cause finding.Code, predicate string) *problem {
	return &problem{
		cause:   cause,
		subject: g.statusRef(),
		risk:    true,
		title:   "Git source " + g.name + " " + predicate,
		command: g.statusRef().permits("get", advice.Action{Kind: advice.Open, Target: g.target()}),
	}
}

// staleRunner also accepts the server's time of the last write, in case the clock of the runner's node is behind.
func (s *gitRules) staleRunner(g gitSource, status *corev1.ConfigMap) {
	last := instant.Latest(g.Heartbeat, g.runner.CreationTimestamp.Time)
	if status != nil {
		last = instant.Latest(last, modified(status))
	}
	stopped := ptr.Deref(g.runner.Spec.Replicas, 1) == 0
	if !s.past(last, gitstatus.StaleAfter) || (stopped && g.Suspended) {
		return
	}
	runner := deployments.of(g.runner)
	if cause := s.blamed[runner]; cause != nil && cause.subject == runner {
		cause.note("git", "Git source "+g.name+" deploys no commits meanwhile.")
		return
	}
	p := g.problem(finding.GitRunnerStale, "has stopped deploying")
	p.since = last
	p.explanation = "Its runner no longer updates the status, so new commits are not deployed."
	p.next = "Read the runner's log, and restart the runner if it hangs."
	p.command = logs(runner).or(runner.action(advice.Restart, "patch"))
	if stopped {
		p.explanation = "Its runner has 0 replicas, so new commits are not deployed."
		p.next = "After a restore or an undo, first check that the volumes have their data. Then start the runner."
		p.command = runner.action(advice.Start, "patch")
	}
	s.report(p)
}

// lasts reports whether a failure has outlasted the retries that may end it.
func (s *gitRules) lasts(f *gitstatus.Failure) bool {
	var period time.Duration
	switch {
	case f == nil:
		return false
	case f.Cause == gitstatus.CauseUnreachable, f.Cause == gitstatus.CauseImages:
		period = longGrace
	case f.Cause.IsFetch():
		period = grace
	case f.Cause == gitstatus.CauseDeploy, f.Cause == gitstatus.CausePrune:
		period = shortGrace
	}
	return s.past(f.Since, period)
}

func (s *gitRules) failedSource(g gitSource) {
	if !s.lasts(g.Failure) {
		return
	}
	p := g.problem(finding.GitDeployFailed, "cannot deploy")
	if g.Failure.Cause.IsFetch() {
		p = g.problem(finding.GitUnreachable, "cannot fetch its repository")
	}
	p.since = g.Failure.Since
	p.explanation = "New commits are not deployed: " + s.gitFailure(p.subject, g.Failure)
	p.follow(advice.OfGit(g.target(), g.Failure))
	s.report(p)
}

func (s *gitRules) failedTargets(g gitSource) {
	var failed []gitTarget
	for _, t := range g.troubled {
		if t.State == gitstatus.Vanished || !s.lasts(t.Failure) {
			continue
		}
		explained := s.addToWorkloads(g, t)
		superseded := t.Failure.Cause == gitstatus.CauseRolledBack && t.State.Busy()
		if !explained && !superseded {
			failed = append(failed, t)
		}
	}
	if len(failed) == 0 {
		return
	}
	first := failed[0]
	what := first.name()
	if len(failed) > 1 {
		what = advice.Count(len(failed), "target")
	}
	p := g.problem(finding.GitDeployFailed, "cannot deploy "+what)
	p.explanation = fmt.Sprintf("In %s, at %s: %s", first.name(), first.commit(), s.gitFailure(p.subject, first.Failure))
	p.follow(advice.OfGitTarget(g.target(), first.Target))
	var names []string
	for _, t := range failed {
		names = append(names, t.name())
		p.since = earliest(p.since, t.Failure.Since)
	}
	if len(names) > 1 {
		p.explanation += " Also failing: " + advice.Enumerate(names[1:]) + "."
	}
	s.report(p)
}

// addToWorkloads names a failed target in the problems of its failed rollouts or service, and reports whether there are any.
func (s *gitRules) addToWorkloads(g gitSource, t gitTarget) (found bool) {
	rolledBack := t.Failure.Cause == gitstatus.CauseRolledBack && !t.State.Busy()
	service := t.Failure.Parts.Service
	if !rolledBack && service == "" {
		return false
	}
	for _, p := range s.ownedProblems()[t.Owner(g.runner.Namespace)] {
		isRollout := rolledBack && (p.cause == finding.RolloutRolledBack || p.cause == finding.RolloutHalted)
		isService := t.Failure.Cause == gitstatus.CauseDeploy && p.service == service && !p.risk
		if (!isRollout && !isService) || !gitstatus.Reaches(g.runner.Namespace, p.subject.namespace) {
			continue
		}
		found = true
		p.note("git", fmt.Sprintf("Git source %s deployed it from %s.", g.name, t.commit()))
		if p.cause == finding.RolloutRolledBack {
			p.follow(advice.OfGitTarget(g.target(), t.Target))
		}
	}
	return found
}

func (s *gitRules) ownedProblems() map[gitstatus.Owner][]ownedProblem {
	if s.owned != nil {
		return s.owned
	}
	s.owned = map[gitstatus.Owner][]ownedProblem{}
	for _, p := range s.found {
		if !slices.Contains([]kind{deployments, statefulSets, daemonSets, jobs}, p.subject.kind) {
			continue
		}
		if workload := lookUp(s.scan, p.subject); workload != nil {
			owner := gitstatus.OwnerOf(workload)
			s.owned[owner] = append(s.owned[owner], ownedProblem{p, workload.GetLabels()["app.kubernetes.io/name"]})
		}
	}
	delete(s.owned, gitstatus.Owner{})
	return s.owned
}

func (s *gitRules) heldObjects(g gitSource) {
	p := g.problem(finding.GitPruneHeld, "has objects that left the repository")
	var total int
	var held, vanished, sentences []string
	for _, t := range g.troubled {
		switch {
		case t.State == gitstatus.Vanished:
			vanished = append(vanished, t.name())
		case t.HeldCount > 0:
			total += t.HeldCount
			for _, h := range t.Held[:min(len(t.Held), maxHeldNames-len(held))] {
				held = append(held, h.Kind+" "+h.Name)
			}
		default:
			continue
		}
		p.since = earliest(p.since, t.Since)
	}
	if total > len(held) {
		held = append(held, advice.Count(total-len(held), "unlisted object"))
	}
	if total > 0 {
		sentences = append(sentences, "Not deleted without a confirmation: "+advice.Quote(advice.Enumerate(held)))
	}
	if len(vanished) > 0 {
		sentences = append(sentences, "Still running, but no longer a target: "+advice.Quote(advice.Enumerate(vanished)))
	}
	if len(sentences) == 0 {
		return
	}
	p.explanation = strings.Join(sentences, " ")
	p.next = "If the removal was a mistake, revert the commit. Otherwise review the objects with `muster git prune`."
	s.report(p)
}

func (g gitSource) target() advice.Target { return advice.GitSource(g.runner.Namespace, g.name) }

// follow sets the next step after a Git source's failure. Its actions follow the one that shows the whole failure.
func (p *problem) follow(c advice.Cause) {
	p.next = c.Next
	p.command = p.command.or(permitted(c.Actions...))
}
