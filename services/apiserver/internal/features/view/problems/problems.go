// Package problems finds what is wrong in a cluster, and groups it by root cause. It has no clock and does no
// I/O.
package problems

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// The limits of a response.
const (
	maxProblems = 100
	maxAffected = 10
)

// A condition becomes a problem only after a grace period.
const (
	// shortGrace is for errors that the rest of the same `kubectl apply` may fix.
	shortGrace = 20 * time.Second
	// grace is for work that usually takes seconds.
	grace = time.Minute
	// longGrace is for work that may take minutes and reports no error.
	longGrace = 5 * time.Minute
	// recently is how long a past failure, such as an eviction, remains a problem.
	recently = 10 * time.Minute
)

const (
	inactive = viewv1.Health_HEALTH_INACTIVE
	healthy  = viewv1.Health_HEALTH_HEALTHY
	degraded = viewv1.Health_HEALTH_DEGRADED
	failing  = viewv1.Health_HEALTH_FAILING
)

// Finder finds the problems for one stream. It remembers when each problem began, because the evidence moves:
// a crashing container's status has only its last exit.
type Finder struct {
	// Namespace limits the result to the problems that affect one namespace.
	Namespace string

	since map[string]time.Time
}

// Find returns the current problems. controlPlane is nil if the caller may not read it.
func (f *Finder) Find(source Source, controlPlane *viewv1.GetControlPlaneResponse, now time.Time) *viewv1.WatchProblemsResponse {
	s := &scan{source: source, namespace: f.Namespace, now: now, found: map[string]*problem{}, blamed: map[ref]*problem{},
		spaces: map[string]*space{}, backends: map[ref]*problem{}, troubled: map[string]*problem{}, ports: map[servicePort]*problem{}}
	// Causes come before their effects, so that a rule can attribute a symptom to an earlier problem.
	for _, rule := range []func(){s.nodes, s.restores, s.claims, s.pods, s.deployments, s.statefulSets, s.daemonSets, s.jobs, s.cronJobs,
		s.autoscalers, s.services, s.certificates, s.ingresses, s.gateways, s.httpRoutes, s.apiServices,
		s.deletedVolumes, s.terminations, s.standbys, s.secondCopies} {
		rule()
	}
	if f.Namespace == "" {
		s.controlPlane(controlPlane)
	}
	s.outdated(controlPlane.GetRaft())
	all, since := make([]*problem, 0, len(s.found)), make(map[string]time.Time, len(s.found))
	for id, p := range s.found {
		if f.Namespace == "" || p.subject.kind != nodes || len(p.affected) > 0 {
			p.since = earliest(p.since, f.since[id])
			all, since[id] = append(all, p), p.since
		}
	}
	f.since = since
	slices.SortFunc(all, func(a, b *problem) int {
		return cmp.Or(cmp.Compare(b.health, a.health), b.since.Compare(a.since), cmp.Compare(a.id, b.id))
	})
	out := &viewv1.WatchProblemsResponse{Total: uint32(len(all))}
	for _, p := range all[:min(len(all), maxProblems)] {
		out.Problems = append(out.Problems, p.message())
	}
	return out
}

// scan is the state of one call of Find.
type scan struct {
	source    Source
	namespace string
	now       time.Time

	found map[string]*problem
	// blamed has the first problem of each subject and affected object.
	blamed map[ref]*problem
	// troubled has the problem of each node, by name. lost are the nodes that have a problem.
	troubled map[string]*problem
	lost     []*corev1.Node
	// shortened has the nodes whose names are longer than their hostname label, by that label.
	shortened map[string][]*corev1.Node
	// spaces has the pods by namespace.
	spaces map[string]*space
	// users has the pods by namespace and PVC, for the namespaces that have a deleted PVC.
	users map[string]map[string][]*corev1.Pod
	// backends has the reason why a Service has no ready endpoint, which may not have been reported yet.
	backends map[ref]*problem
	// ports has the results of numericPort.
	ports map[servicePort]*problem
}

type servicePort struct {
	service ref
	port    int32
}

// problem is a root cause.
type problem struct {
	// id identifies the root cause. The default is the cause with the subject.
	id                                string
	health                            viewv1.Health
	cause                             string
	title, explanation, next, command string
	since                             time.Time
	subject                           ref
	affected                          map[ref]bool
	// unavailable is set once the explanation names a route that fails.
	unavailable bool
}

// report records a problem, or merges it into an earlier problem with the same ID. It returns the recorded
// problem.
func (s *scan) report(p *problem) *problem {
	if p.id == "" {
		p.id = identify(p.cause, p.subject.kind.name, p.subject.namespace, p.subject.name)
	}
	first := cmp.Or(s.found[p.id], p)
	s.found[p.id] = first
	first.health, first.since = max(first.health, p.health, degraded), earliest(first.since, p.since)
	s.blame(first, p.subject)
	return first
}

// blame records that an object fails because of a problem.
func (s *scan) blame(p *problem, r ref) {
	if s.blamed[r] == nil {
		s.blamed[r] = p
	}
	if r == p.subject {
		return
	}
	if p.affected == nil {
		p.affected = map[ref]bool{}
	}
	p.affected[r] = true
}

// past reports whether more than d has passed since t.
func (s *scan) past(t time.Time, d time.Duration) bool { return s.now.Sub(t) > d }

func identify(parts ...string) string { return strings.Join(parts, "/") }

func (p *problem) message() *viewv1.Problem {
	out := &viewv1.Problem{
		Id: shorten(p.id, maxText), Health: p.health, Cause: p.cause, Title: shorten(p.title, maxQuote), Explanation: shorten(p.explanation, maxText),
		NextStep: shorten(p.next, maxText), Command: p.command, AffectedTotal: uint32(len(p.affected)),
	}
	if !p.since.IsZero() && timestamppb.New(p.since).IsValid() {
		out.Since = timestamppb.New(p.since)
	}
	if p.subject.name != "" {
		out.Subject = p.subject.message()
	}
	// Pods come last, so that they do not displace the routes and workloads.
	rank := map[kind]int{ingresses: -2, httpRoutes: -2, services: -1, pods: 1}
	affected := slices.SortedFunc(maps.Keys(p.affected), func(a, b ref) int {
		if a.kind != b.kind {
			return cmp.Or(cmp.Compare(rank[a.kind], rank[b.kind]), cmp.Compare(a.kind.resource, b.kind.resource), cmp.Compare(a.kind.name, b.kind.name))
		}
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	})
	for _, r := range affected[:min(len(affected), maxAffected)] {
		out.Affected = append(out.Affected, r.message())
	}
	return out
}

func (r ref) message() *viewv1.Reference {
	// The API does not limit the fields of an owner reference.
	return &viewv1.Reference{Resource: shorten(r.kind.resource, maxQuote), Kind: shorten(r.kind.name, maxQuote), Namespace: r.namespace, Name: shorten(r.name, maxQuote)}
}
