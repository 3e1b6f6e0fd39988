package projecttask

import (
	"strings"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/printable"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

// The limits of a failure.
const (
	// maxFailureText is in bytes.
	maxFailureText = 4096
	maxDetails     = 20
)

// failureOf returns a request's error as the dashboard shows it.
func (t *task) failureOf(err error, request *projectv1.Task) *projectv1.Failure {
	f := advice.FailureOf(err)
	m := &projectv1.Failure{
		Service:      f.Service,
		Cause:        string(f.Code),
		Explanation:  t.failureText(f.Explanation),
		NextStep:     t.failureText(f.Next),
		PreviousRuns: f.PreviousRuns,
		Unchanged:    f.Unchanged,
	}
	for _, line := range f.Logs {
		m.LogLines = append(m.LogLines, t.failureText(printable.Escape(strings.TrimSuffix(line, "\r"))))
	}
	for _, detail := range f.Details[:min(len(f.Details), maxDetails)] {
		m.Details = append(m.Details, t.failureText(detail))
	}
	for _, a := range append(f.Actions, t.serviceActions(f, request)...) {
		m.Actions = append(m.Actions, a.Message())
	}
	return m
}

func (t *task) failureText(text string) string { return clip.Ellipsis(t.Text(text), maxFailureText) }

// serviceActions returns what the dashboard can do about any failed service of a Compose project. A terminal's user has the
// file at hand.
func (t *task) serviceActions(f advice.Failure, request *projectv1.Task) (actions []advice.Action) {
	isCompose := request.DeployCompose != nil || request.Act.GetKind() == projectv1.Kind_KIND_COMPOSE
	if f.Service == "" || !isCompose {
		return nil
	}
	project := advice.ComposeProject(t.result.Namespace, t.result.Name)
	if len(f.Logs) > 0 {
		actions = append(actions, advice.Action{Kind: advice.Logs, Target: project, Part: f.Service})
	}
	return append(actions, advice.Action{Kind: advice.Edit, Target: project})
}
