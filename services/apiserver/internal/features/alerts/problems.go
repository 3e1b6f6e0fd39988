package alerts

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/model/advice"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

const (
	// A problem's alert fires when the problem has lasted problemFor, and resolves when it has been gone for as long.
	problemFor = time.Minute
	// maxProblems limits the alerts about problems.
	maxProblems = 1000

	// A receiver or a rule becomes a problem after it has failed for a while, because one retry often helps.
	receiverGrace, ruleGrace = 45 * time.Second, 2 * time.Minute

	receiverFailing = "ReceiverFailing"

	// The limits of an alert's texts, in bytes.
	maxTitle, maxText = 256, 1024
)

func observeProblems(alerts alert.Set, report diagnosis.Report, in passInput) {
	result := alert.Result{
		Source:        alert.Problems,
		At:            in.Now,
		Unheard:       len(in.receivers) == 0,
		Unstable:      make(map[alert.Workload]time.Duration, len(report.Unstable)),
		Past:          func(w alert.Workload) (failed, changed time.Time) { return report.Past(diagnosis.Victim(w)) },
		For:           problemFor,
		KeepFiringFor: problemFor,
		Room:          maxProblems - alerts.Count(func(source string) bool { return source == alert.Problems }),
		Unrecovered:   make(map[alert.Workload]alert.Impairment, len(report.Unrecovered)),
	}
	result.Unsure = func(a alert.Alert) bool {
		return report.Unsure(a.CurrentCause())
	}
	for victim, impairment := range report.Unrecovered {
		result.Unrecovered[alert.Workload(victim)] = alert.Impairment(impairment)
	}
	for victim, calm := range report.Unstable {
		result.Unstable[alert.Workload(victim)] = calm
	}
	for _, p := range report.Problems {
		result.Found = append(result.Found, findingOf(p))
	}
	alerts.Observe(result)
}

func findingOf(p diagnosis.Found) alert.Finding {
	id := alert.ID(alert.Problems, p.GetId())
	f := alert.Finding{ID: id, Description: describe(p, id), Tentative: p.Tentative, Symptom: p.Symptom}
	f.Nodes = map[alert.Workload][][]string{}
	for victim, nodes := range p.Nodes {
		f.Nodes[alert.Workload(victim)] = nodes
	}
	for _, victim := range p.Victims {
		f.Victims = append(f.Victims, alert.Workload(victim))
	}
	for _, effect := range p.Effects {
		f.Effects = append(f.Effects, alert.ID(alert.Problems, effect))
	}
	return f
}

// describe keeps a problem's log lines and output out of the texts, because they may contain secrets.
func describe(p diagnosis.Found, id string) alert.Description {
	subject := p.GetSubject()
	d := alert.Description{
		Name: p.GetCause(), Severity: alert.Warning, Namespaces: p.Namespaces, Path: pathOf(subject),
		Title: alert.Line(p.GetTitle(), maxTitle), Cause: alert.Line(p.GetExplanation(), maxText),
		Next: alert.Line(p.GetNextStep(), maxText), Output: alert.Line(p.Output, maxTitle),
	}
	if p.LastLogLine != nil {
		d.LastLogLine = func() string { return alert.Line(p.LastLogLine(), maxTitle) }
	}
	if d.Name == receiverFailing {
		d.Path = receiver.AlertsPath + "?tab=receivers"
	}
	if len(p.GetCommand()) <= maxText {
		d.Command = p.GetCommand()
	}
	if p.GetHealth() == viewv1.Health_HEALTH_FAILING {
		d.Severity = alert.Critical
	}
	if len(p.Namespaces) == 1 && p.Namespaces[0] == subject.GetNamespace() {
		d.Namespace = subject.GetNamespace()
	}
	d.Affects = alert.Line(affected(p, d.Namespace), maxTitle)
	if p.GetSince() != nil && !p.Undated {
		d.Onset = p.GetSince().AsTime()
	}
	d.Subject = alert.Subject{
		Kind: subject.GetKind(), Namespace: subject.GetNamespace(), Name: subject.GetName(),
		Resource: subject.GetResource(),
	}
	d.Labels = map[string]string{
		"alertname": d.Name, "severity": d.Severity, "id": id, "namespace": d.Namespace, "kind": subject.GetKind(),
		"name": subject.GetName(),
	}
	if subject.GetResource() == "nodes" {
		d.Labels["node"] = subject.GetName()
	}
	maps.DeleteFunc(d.Labels, func(_, value string) bool { return value == "" })
	return d
}

// affected names the first objects, with their namespaces unless the headline has that namespace.
func affected(p diagnosis.Found, namespace string) string {
	var names []string
	for _, r := range p.GetAffected()[:min(len(p.GetAffected()), 3)] {
		name := strings.ToLower(r.GetKind()) + "/" + r.GetName()
		if r.GetNamespace() != namespace && r.GetNamespace() != "" {
			name += " in " + r.GetNamespace()
		}
		names = append(names, name)
	}
	if more := int(p.GetAffectedTotal()) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// pathOf returns an object's page in the dashboard, as objectLink does in dashboard/src/lib/links.ts.
func pathOf(r *viewv1.Reference) string {
	resource := url.PathEscape(r.GetResource())
	namespace := url.PathEscape(r.GetNamespace())
	name := url.PathEscape(r.GetName())
	switch {
	case resource == "" || name == "":
		return "/"
	case resource == "nodes":
		return "/nodes/" + name
	case resource == "pods":
		return "/pods/" + namespace + "/" + name
	case slices.Contains([]string{"deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch", "jobs.batch"}, resource):
		return "/applications/" + resource + "/" + namespace + "/" + name
	case namespace == "":
		namespace = "-"
	}
	return "/resources/" + resource + "/" + namespace + "/" + name
}

// Problems returns the failing receivers and rules as problems. It does not block.
func (s *Service) Problems() (found []*viewv1.Problem) {
	view := s.config.Replica.Store().View()
	now := time.Now()
	if !hasReceiver(view) {
		return nil
	}
	l := s.leading.Load()
	if l == nil {
		l = &ledger{receivers: readSpace[health](view, receiversSpace), rules: readSpace[health](view, rulesSpace)}
	}
	for _, h := range l.receivers {
		if h.Error != "" && alert.Passed(h.Since, receiverGrace, now) {
			found = append(found, receiverProblem(h))
		}
	}
	// The rules of one source are one problem, because they tend to fail together.
	reported := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(l.rules)) {
		if h := l.rules[id]; h.Error != "" && alert.Passed(h.Since, ruleGrace, now) {
			if p := ruleProblem(h); !reported[p.GetId()] {
				found = append(found, p)
				reported[p.GetId()] = true
			}
		}
	}
	return found
}

func receiverProblem(h health) *viewv1.Problem {
	p := &viewv1.Problem{
		Id: "ReceiverFailing/" + h.Name, Health: viewv1.Health_HEALTH_DEGRADED, Cause: receiverFailing, Since: timestamppb.New(h.Since),
		Title: "Receiver " + h.Name + " gets no alerts", Explanation: "The last delivery failed: " + h.Error + ".",
		NextStep: "Repair the receiver. If its URL has changed, remove the receiver and add it again.",
		Actions:  []*viewv1.Action{advice.Action{Kind: advice.TestReceiver, Part: h.Name}.Message()},
	}
	if h.Selective {
		p.Title = "Receiver " + h.Name + " rejects some alerts"
		p.NextStep = "Find the rejected alerts in the history, and change the receiver so that it accepts them."
		p.Command = "muster alerts history"
		p.Actions = nil
	}
	return p
}

func ruleProblem(h health) *viewv1.Problem {
	source := h.Source
	p := &viewv1.Problem{
		Id: strings.Join([]string{"RuleFailing", source.Kind, source.Namespace, source.Name}, "/"), Cause: "RuleFailing",
		Health: viewv1.Health_HEALTH_DEGRADED, Since: timestamppb.New(h.Since),
		Title: "A built-in alerting rule fails", Explanation: "The rule " + h.Name + " cannot be evaluated: " + h.Error + ".",
		NextStep: "Check the metrics history. Until the rule works, its alerts neither fire nor resolve.",
		Command:  "muster alerts list --rules",
	}
	if source.Name != "" {
		p.Title = "An alerting rule in " + source.Name + " fails"
		p.Command += " -n " + source.Namespace
		p.NextStep = "Correct the rule. Until it works, its alerts neither fire nor resolve."
		p.Subject = &viewv1.Reference{Resource: source.Resource, Kind: source.Kind, Namespace: source.Namespace, Name: source.Name}
		target := advice.Target{Resource: source.Resource, Kind: source.Kind, Namespace: source.Namespace, Name: source.Name}
		p.Actions = []*viewv1.Action{advice.Action{Kind: advice.Edit, Target: target}.Message()}
	}
	if h.Name == "" {
		p.Explanation = "None of the object's rules is evaluated: " + h.Error + "."
		p.NextStep = "Correct the rules."
	}
	return p
}
