package gitsource

import (
	"cmp"
	"strings"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// explain gives the dashboard a failure as data. For a terminal, the error's text has the commands with their flags.
func (c *Client) explain(err error, f advice.Failure) error {
	if c.Remote == nil {
		return err
	}
	return advice.Attach(err, f)
}

func (s *Source) target() advice.Target { return advice.GitSource(s.Namespace, s.Name) }

func (c *Client) errSuspended(s *Source) error {
	return c.explain(s.errSuspended(), advice.Failure{
		Explanation: "Source " + s.Name + " is suspended.",
		Next:        "Resume the source, which deploys its newest commit.",
		Actions:     []advice.Action{{Kind: advice.Resume, Target: s.target()}}})
}

func failureOf(t gitstatus.Target) *gitstatus.Failure {
	return cmp.Or(t.Failure, &gitstatus.Failure{Message: "The state of the target is " + string(t.State) + "."})
}

// failureOfTargets returns the failure of the first target, with the others as details.
func (s *Source) failureOfTargets(paths []string) advice.Failure {
	first := s.Status.Targets[paths[0]]
	first.Failure = failureOf(first)
	parts := first.Failure.Parts
	f := advice.Failure{Cause: advice.OfGitTarget(s.target(), first), Service: parts.Service}
	if parts.Log != "" {
		f.Logs = strings.Split(parts.Log, "\n")
	}
	if len(s.Status.Targets) > 1 {
		f.Explanation = "In " + title(paths[0]) + ": " + f.Explanation
	}
	for _, path := range paths[1:] {
		f.Details = append(f.Details, "In "+title(path)+": "+failureOf(s.Status.Targets[path]).Summary())
	}
	return f
}
