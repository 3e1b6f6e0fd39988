// Package diagnosis finds what is wrong in a cluster, and groups it by root cause. It has no clock and does no
// I/O.
package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/application"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// The limits of a response.
const (
	maxProblems   = 100
	maxAffected   = 10
	maxRecovering = 20
)

// A condition becomes a problem only after a grace period.
const (
	// shortGrace is for errors that the rest of the same `kubectl apply` may fix.
	shortGrace = 20 * time.Second
	// grace is for work that usually takes seconds.
	grace = time.Minute
	// startGrace is for an application that starts slowly.
	startGrace = 90 * time.Second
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

// Finder finds the problems for one stream.
type Finder struct {
	// Namespace limits the result to the problems that affect one namespace.
	Namespace string
	// Incidents are the open incidents, which the caller sets before each Find.
	Incidents Incidents

	drained     map[Victim]drain
	gitStatuses gitStatuses
}

// Find returns the first problems. controlPlane is nil if the caller may not read it.
func (f *Finder) Find(source Source, controlPlane *viewv1.GetControlPlaneResponse, now time.Time) *viewv1.WatchProblemsResponse {
	s := newScan(source, f.Namespace, now)
	all, recovering := recall(s, f.Incidents, f.search(s, controlPlane))
	slices.SortFunc(all, compareProblems)
	out := &viewv1.WatchProblemsResponse{Total: uint32(len(all))}
	for _, p := range recovering[:min(len(recovering), maxRecovering)] {
		out.Recovering = append(out.Recovering, s.message(p))
	}
	s.logsRead = 0
	for _, p := range all[:min(len(all), maxProblems)] {
		message := s.message(p)
		s.addLog(message, p.log)
		out.Problems = append(out.Problems, message)
	}
	out.Notices = findNotices(s, controlPlane)
	out.Incomplete = s.gaps.Incomplete
	return out
}

// Report is Find without a limit and log lines, and with the problems' namespaces and victims.
func (f *Finder) Report(source Source, controlPlane *viewv1.GetControlPlaneResponse, now time.Time) Report {
	s := newScan(source, f.Namespace, now)
	s.withheld = map[ref]string{}
	all := f.search(s, controlPlane)
	slices.SortFunc(all, compareProblems)
	impact := assessImpact(s, f.drained)
	f.drained = impact.drained
	report := Report{Gaps: s.gaps, Unrecovered: impact.unrecovered, Unstable: s.unstableVictims(), Past: s.pastOf}
	for _, p := range all {
		victims := impact.victimsOf(p)
		output := s.separateOutput(p)
		report.Problems = append(report.Problems, Found{
			Problem:    s.message(p),
			Namespaces: p.namespaces(),
			Tentative:  p.tentative,
			Symptom:    p.symptom,
			Undated:    p.undated,
			Effects:    p.effects,
			Victims:    victims,
			Nodes:      impact.nodesOf(p, victims),
			Log:        redactable(p.log),
			Output:     output,
		})
	}
	return report
}

// search returns the problems in any order.
func (f *Finder) search(s *scan, controlPlane *viewv1.GetControlPlaneResponse) []*problem {
	s.gitStatuses = f.gitStatuses
	runRules(s, controlPlane)
	f.gitStatuses = s.gitStatuses
	all := make([]*problem, 0, len(s.found))
	for _, p := range s.found {
		if f.Namespace == "" || p.subject.kind != nodes || len(p.affected) > 0 {
			all = append(all, p)
		}
	}
	return all
}

// compareProblems orders failing before degraded, and then newest first.
func compareProblems(a, b *problem) int {
	return cmp.Or(cmp.Compare(b.health, a.health), b.since.Compare(a.since), cmp.Compare(a.id, b.id))
}

// runRules runs causes before their effects, so that a rule can attribute a symptom to an earlier problem.
func runRules(s *scan, controlPlane *viewv1.GetControlPlaneResponse) {
	node := &nodeRules{scan: s, troubled: map[string]*problem{}}
	volume := &volumeRules{scan: s, nodes: node}
	drift := &driftRules{scan: s, incomplete: map[application.ID]*problem{}}
	service := &serviceRules{scan: s, drift: drift, backends: map[ref]*problem{}, unserved: map[ref]int{}, ports: map[servicePort]*problem{}}
	policy := &policyRules{scan: s, denials: map[ref]string{}}
	uptime := newUptimeRules(&podRules{s, node})

	node.run()
	volume.causes()
	(&podRules{s, node}).run()
	(&workloadRules{s}).run()
	uptime.run()
	drift.run()
	service.run()
	policy.run()
	(&routeRules{scan: s, nodes: node, services: service, policies: policy, uptime: uptime, causes: map[routeBackend]*problem{}}).run()
	service.apiServices()
	drift.merge()
	volume.deletedVolumes()
	(&terminationRules{s}).run()
	s.markRisks(volume.risks)
	(&gitRules{scan: s}).run()
	(&serverRules{s, node}).run(controlPlane)
	(&versionRules{s}).run(controlPlane.GetRaft())
	reportOthers(s)
	(&dependencyRules{scan: s, services: service}).run()
}
