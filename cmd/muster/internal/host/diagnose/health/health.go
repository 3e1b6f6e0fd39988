// Package health runs the health checks of the members on this machine (`muster health`).
package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/supervise"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// Status is the result of a check, here and in package doctor.
type Status string

// The results of a check. Warning means that the member works but needs attention soon.
const (
	OK      Status = "ok"
	Warning Status = "warning"
	Failed  Status = "failed"
)

// LastError is the name of the check that has the error with which an unhealthy member last stopped.
const LastError = "last error"

// Check is the result of one health check.
type Check struct {
	Name   string `json:"check"`
	Status Status `json:"status"`
	Detail string `json:"detail"`
}

// Report is the health of a member.
type Report struct {
	// Part is the member's role: server, node, scheduler or controller-manager.
	Part string `json:"part"`
	// Name of the member.
	Name   string  `json:"name"`
	Checks []Check `json:"checks"`
}

// Failed returns the failed checks.
func (r Report) Failed() []Check {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(c Check) bool { return c.Status != Failed })
}

// ErrNoMember means that a directory belongs to no member.
var ErrNoMember = errors.New("not the data directory of a server, node, scheduler or controller manager")

// Ask checks the member in dataDir or, if there is none, all members below it. host, if not empty, overrides
// their addresses.
func Ask(ctx context.Context, dataDir, host string) ([]Report, error) {
	members, err := datadir.Members(dataDir)
	if err != nil {
		return nil, err
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("%s is %w: check --data-dir", dataDir, ErrNoMember)
	}
	out := make([]Report, len(members))
	var group sync.WaitGroup
	for i, m := range members {
		group.Go(func() {
			out[i] = member{m}.runChecks(ctx, host)
			if cause := supervise.LastError(m.Dir); cause != "" && len(out[i].Failed()) > 0 {
				out[i].Checks = slices.Insert(out[i].Checks, 0, Check{LastError, Failed, cause})
			}
			out[i].Checks = append(out[i].Checks, member{m}.certificates())
		})
	}
	group.Wait()
	// The node of `muster start` may have failed before it became a member.
	hasNode := slices.ContainsFunc(members, func(m datadir.Member) bool { return m.Kind == datadir.Node })
	if cause := supervise.LastError(datadir.Node.Below(dataDir)); cause != "" && !hasNode {
		out = append(out, Report{Part: "node", Name: members[0].Name, Checks: []Check{{LastError, Failed, cause}}})
	}
	return out, nil
}

// member is a member to check.
type member struct{ datadir.Member }
