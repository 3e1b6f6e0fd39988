package gitsource

import (
	"context"
	"fmt"

	"github.com/musterhq/muster/cmd/muster/internal/application/observed"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// observe compares the deployed targets with the cluster. The runner reports only what it has applied.
func (c *Client) observe(ctx context.Context, s *Source) {
	s.Health = observed.Source(ctx, c.API, s.Namespace, s.Name)
	s.Drift = map[string][]string{}
	for _, path := range s.targetPaths() {
		target := s.Status.Targets[path]
		if !isDeployed(target) {
			continue
		}
		state, err := revision.Observe(ctx, c.API, application.IDOfTarget(s.Namespace, target))
		if err != nil {
			c.warn("%s was not compared with the cluster: %v", title(path), err)
		}
		if drift := s.describeDrift(state); len(drift) > 0 {
			s.Drift[path] = drift
		}
	}
	if len(s.Drift) > 0 && s.State == gitstatus.SourceDeployed {
		s.State = gitstatus.SourceDrifted
	}
}

func (s *Source) describeDrift(state revision.State) (lines []string) {
	if state.Record.IsOverruled() {
		newest := state.Record.Newest()
		return []string{fmt.Sprintf("revision %d (%s) has replaced the commit: push a change, or run `%s --force`", newest.Number, newest.Origin(), s.command("sync"))}
	}
	for _, difference := range state.Drift {
		advice := "to repair it, run"
		if difference.Kind == "PersistentVolumeClaim" {
			advice = "undo its deletion or restore it, because you get an empty volume from"
		}
		lines = append(lines, fmt.Sprintf("%s: %s `%s`", difference, advice, s.command("sync")))
	}
	return lines
}

// stateOf returns the observed state of a target.
func (s *Source) stateOf(path string) string {
	if len(s.Drift[path]) > 0 {
		return string(gitstatus.SourceDrifted)
	}
	return string(s.Status.Targets[path].State)
}
