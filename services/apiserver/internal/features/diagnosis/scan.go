package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/finding"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
)

// scan is the state of one search, which all groups of rules share. It has no rules itself.
type scan struct {
	source    Source
	namespace string
	now       time.Time

	found map[string]*problem
	// blamed has the first problem of each subject and affected object.
	blamed map[ref]*problem
	// spaces has the pods by namespace.
	spaces map[string]*space

	// measurements is read on demand.
	measurements *Measurements
	logsRead     int
	gaps         Gaps
	// history is what the server has seen of outages and restarts.
	history uptime.Summary
	// calm has the workloads whose containers are restarted frequently, each with uptime.Restarts.Calm.
	calm map[ref]time.Duration
	// gitStatuses begins with those of the last search.
	gitStatuses gitStatuses
	// failingRequests has the workloads whose requests may still fail, whatever the state of their pods.
	failingRequests map[ref]bool
	// withheld has the output of programs that the problems omit. It is nil unless the search is for alerts.
	withheld map[ref]string
	// downForClients has the workloads most of whose last requests have failed.
	downForClients map[ref]bool
}

func newScan(source Source, namespace string, now time.Time) *scan {
	return &scan{
		source:    source,
		namespace: namespace,
		now:       now,
		found:     map[string]*problem{},
		blamed:    map[ref]*problem{},
		spaces:    map[string]*space{},
	}
}

// problem is a root cause.
type problem struct {
	// id identifies the root cause. The default is the cause with the subject.
	id                       string
	health                   viewv1.Health
	cause                    finding.Code
	title, explanation, next string
	// plural, if set, replaces the title once the problem has several subjects.
	plural string
	// unable, if set, is what the subjects cannot do. It gives a title that counts them.
	unable string
	// namesAdmin is set if next already says when to ask an administrator.
	namesAdmin bool
	command    command
	// log is the evidence, if there is any.
	log *Log
	// suspected is set if the problem is an inference.
	suspected bool
	// risk is set if the problem keeps no workload from working, and so has no victims.
	risk bool
	// symptom is Found.Symptom.
	symptom bool
	// undated is Found.Undated.
	undated bool
	// effects is Found.Effects.
	effects []string
	// tentative is Found.Tentative.
	tentative bool
	since     time.Time
	subject   ref
	// peers are the subjects of the problems that were merged into this one.
	peers    map[ref]bool
	affected map[ref]bool
	// topics are those of the notes in the explanation.
	topics []string
}

// report records a problem, or merges it into an earlier problem with the same ID. It returns the recorded
// problem.
func (s *scan) report(p *problem) *problem {
	p.id = cmp.Or(p.id, p.subject.id(p.cause))
	first := cmp.Or(s.found[p.id], p)
	s.found[p.id] = first
	first.health = max(first.health, p.health, degraded)
	first.since = earliest(first.since, p.since)
	first.undated = first.undated || p.undated
	first.tentative = first.tentative && p.tentative
	if p.subject != first.subject {
		first.peers = with(first.peers, p.subject)
	}
	s.blame(first, p.subject)
	return first
}

// absorb records a problem as an effect of another, which keeps the effect's evidence. It returns the cause.
func (s *scan) absorb(cause, effect *problem) *problem {
	cause.note("effect", effect.title+". "+effect.explanation)
	cause.log = cmp.Or(cause.log, effect.log)
	cause.effects = append(cause.effects, cmp.Or(effect.id, effect.subject.id(effect.cause)))
	s.blame(cause, effect.subject)
	return cause
}

// blame records that an object fails because of a problem.
func (s *scan) blame(p *problem, r ref) {
	if s.blamed[r] == nil {
		s.blamed[r] = p
	}
	if r != p.subject {
		p.affected = with(p.affected, r)
	}
}

// past reports whether more than d has passed since t.
func (s *scan) past(t time.Time, d time.Duration) bool { return s.now.Sub(t) > d }

func with(set map[ref]bool, r ref) map[ref]bool {
	if set == nil {
		set = map[ref]bool{}
	}
	set[r] = true
	return set
}

// note adds a sentence to the explanation, unless that has one on the same topic.
func (p *problem) note(topic, text string) {
	if !slices.Contains(p.topics, topic) {
		p.topics = append(p.topics, topic)
		p.explanation += " " + text
	}
}

// namespaces returns the sorted namespaces of the subject and the affected objects.
func (p *problem) namespaces() []string {
	all := map[string]bool{p.subject.namespace: true}
	for r := range p.affected {
		all[r.namespace] = true
	}
	delete(all, "")
	return slices.Sorted(maps.Keys(all))
}

// identify returns the ID of a problem. Its first part is a cause, or a symptom whose cause may change.
func identify[T ~string](first T, parts ...string) string {
	return strings.Join(append([]string{string(first)}, parts...), "/")
}

// id returns the ID of a problem that concerns only this object.
func (r ref) id(cause finding.Code) string { return identify(cause, r.kind.name, r.namespace, r.name) }
