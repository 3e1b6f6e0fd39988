package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/redact"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Report is the result of a search.
type Report struct {
	// Problems are all problems: failing before degraded, and then newest first.
	Problems []Found
	// Unrecovered has the victims that do not work as they should, whether or not they have a problem yet. A victim that
	// was deleted or scaled to zero has recovered.
	Unrecovered map[Victim]Impairment
	// Unstable has the victims that fail again and again, each with how long it must work to count as stable.
	Unstable map[Victim]time.Duration
	// Past returns when a victim has last failed, and when it was last changed. A victim that is gone has changed just now.
	Past func(Victim) (failed, changed time.Time)
	Gaps
}

// Victim is a workload, or a pod without a controller.
type Victim struct{ Kind, Namespace, Name string }

// Impairment is how a victim falls short.
type Impairment struct {
	// Down is set if no pod works, or if a CronJob's last run has not succeeded. Otherwise the victim is degraded.
	Down bool
	// LastSuccess is the end of a CronJob's last successful run.
	LastSuccess time.Time
}

// Found is a problem, with the sorted namespaces of its subject and of all affected objects.
type Found struct {
	*viewv1.Problem
	Namespaces []string
	// Tentative is set if the problem may be over already, and only time can show that.
	Tentative bool
	// Symptom is set if the problem says only that a workload has failed over time, and names no cause.
	Symptom bool
	// Undated is set if the problem's since is only a lower bound, such as an object's last change.
	Undated bool
	// Effects has the IDs of the problems that this problem has absorbed.
	Effects []string
	// Victims are the sorted workloads that the problem affects, with its subject if that is one.
	Victims []Victim
	// Nodes has the victims whose part in the problem is fully explained by drained or stopped nodes. Each element of a
	// value has the nodes of which some pod needs one.
	Nodes map[Victim][][]string
	// Output is what a program has printed or was started with. It may contain secrets, so no other text has it.
	Output string
	// Log is the failing container's log, or nil. It is never the log of a deleted pod.
	Log *Log
	// LastLogLine returns the last line of Log, or "". The caller of Report sets it. It may be nil, and may block briefly.
	LastLogLine func() string
}

// Gaps are the parts of a search that have failed.
type Gaps struct {
	// Incomplete says what could not be checked.
	Incomplete []string

	// causes may have been missed. The empty cause stands for all.
	causes []finding.Code
}

// Miss records a part of a search that has failed, and the causes that it would find. No cause means any.
func (g *Gaps) Miss(sentence string, causes ...finding.Code) {
	if slices.Contains(g.Incomplete, sentence) {
		return
	}
	if len(causes) == 0 {
		causes = []finding.Code{""}
	}
	g.Incomplete = append(g.Incomplete, sentence)
	g.causes = append(g.causes, causes...)
}

// Unsure reports whether the search may have missed a problem with a cause.
func (g Gaps) Unsure(cause string) bool {
	return slices.Contains(g.causes, finding.Code(cause)) || slices.Contains(g.causes, "")
}

// reportOthers reports the problems of other features that the caller may see.
func reportOthers(s *scan) {
	for _, other := range s.source.Others() {
		about := other.GetSubject()
		subject := ref{kind{about.GetKind(), about.GetResource()}, about.GetNamespace(), about.GetName()}
		visible := s.source.May("get", "controlplane.muster.io", "", "")
		if about != nil {
			visible = s.source.MayList(subject.kind.resource, subject.namespace)
		}
		if !visible || (s.namespace != "" && subject.namespace != s.namespace) {
			continue
		}
		p := &problem{id: other.GetId(), health: other.GetHealth(), cause: finding.Code(other.GetCause()), subject: subject, title: other.GetTitle(),
			explanation: other.GetExplanation(), next: other.GetNextStep(), command: forAdmin(other.GetCommand())}
		for _, a := range slices.Backward(other.GetActions()) {
			p.command = permitted(advice.FromMessage(a)).or(p.command)
		}
		if other.GetSince() != nil {
			p.since = other.GetSince().AsTime()
		}
		s.report(p)
	}
}

// message returns a problem as the caller sees it.
func (s *scan) message(p *problem) *viewv1.Problem {
	next, actions := s.advise(p)
	out := &viewv1.Problem{
		Id: clip.Ellipsis(p.id, maxText), Health: p.health, Cause: string(p.cause), Title: clip.Ellipsis(p.heading(), maxQuote),
		Explanation: clip.Ellipsis(redact.Credentials(p.explanation), maxText), NextStep: clip.Ellipsis(next, maxText), Command: firstCommand(actions),
		AffectedTotal: uint32(len(p.affected)), Actions: actions,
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

// heading returns the title, which counts the workloads that cannot do the same for the same reason.
func (p *problem) heading() string {
	switch {
	case len(p.peers) == 0:
		return p.title
	case p.unable != "":
		return fmt.Sprintf("%s and %s cannot %s", p.subject.name, advice.Count(len(p.peers), "other workload"), p.unable)
	}
	return cmp.Or(p.plural, p.title)
}

func (r ref) message() *viewv1.Reference {
	// The API does not limit the fields of an owner reference.
	return &viewv1.Reference{
		Resource: clip.Ellipsis(r.kind.resource, maxQuote), Kind: clip.Ellipsis(r.kind.name, maxQuote), Namespace: r.namespace, Name: clip.Ellipsis(r.name, maxQuote),
	}
}
