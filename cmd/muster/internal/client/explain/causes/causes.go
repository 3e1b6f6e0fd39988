// Package causes collects the typed causes in an explanation: those that `muster explain` finds with the rules of package
// routecheck, and those that only a server knows, such as why a pod is not ready.
package causes

import (
	"context"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/routecheck"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
)

// reportTimeout limits the wait for a server, which in turn may wait for unresponsive nodes.
const reportTimeout = 5 * time.Second

// List is a part of an explanation.
type List struct {
	// Causes have the codes and texts of `muster status`.
	Causes []*routecheck.Cause `json:"causes,omitempty"`
	// Reported has the server's problems among the Causes, with their commands and log lines.
	Reported []*viewv1.Problem `json:"-"`
}

// AddCause records a cause once, and returns its text.
func (l *List) AddCause(c *routecheck.Cause) string {
	if !slices.ContainsFunc(l.Causes, func(other *routecheck.Cause) bool { return other.String() == c.String() }) {
		l.Causes = append(l.Causes, c)
	}
	return c.String()
}

// AddReported adds the problems that `muster status` shows for an object, unless the list has their codes already. It adds
// nothing if the server does not respond, or the user may not list the namespace's objects.
func (l *List) AddReported(ctx context.Context, client *sdk.Client, kind, namespace, name string) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	stream, err := viewv1.NewViewServiceClient(client.Conn()).WatchProblems(ctx, &viewv1.WatchProblemsRequest{Namespace: namespace})
	if err != nil {
		return
	}
	response, err := stream.Recv()
	if err != nil {
		return
	}
	isObject := func(r *viewv1.Reference) bool {
		return r.GetKind() == kind && r.GetNamespace() == namespace && r.GetName() == name
	}
	own := l.Causes
	for _, p := range response.GetProblems() {
		if !isObject(p.GetSubject()) && !slices.ContainsFunc(p.GetAffected(), isObject) {
			continue
		}
		if c := causeOf(p); !covers(own, c) {
			l.Causes = append(l.Causes, c)
			l.Reported = append(l.Reported, p)
		}
	}
}

func causeOf(p *viewv1.Problem) *routecheck.Cause {
	f := finding.Finding{
		Code:     finding.Code(p.GetCause()),
		Subject:  finding.Subject{Kind: p.GetSubject().GetKind(), Name: p.GetSubject().GetName()},
		Severity: finding.Degraded,
	}
	if p.GetHealth() == viewv1.Health_HEALTH_FAILING {
		f.Severity = finding.Failing
	}
	return &routecheck.Cause{Finding: f, Title: p.GetTitle(), Explanation: p.GetExplanation(), NextStep: p.GetNextStep()}
}

// covers reports whether a server's cause adds nothing to the command's own. A suspicion does not cover a failure.
func covers(own []*routecheck.Cause, reported *routecheck.Cause) bool {
	return slices.ContainsFunc(own, func(c *routecheck.Cause) bool {
		milder := c.Severity == finding.Degraded && reported.Severity == finding.Failing
		return c.Code == reported.Code && !milder
	})
}
