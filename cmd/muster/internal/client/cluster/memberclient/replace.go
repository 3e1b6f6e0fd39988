package memberclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/membership/quorum"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// joinTimeout is both the lifetime of the new server's token and how long to wait for that server.
const joinTimeout = time.Hour

// Replacement replaces one server with another.
type Replacement struct {
	*Client
	// Old is the server to replace. New is its replacement, or empty to wait for a server to join.
	Old, New string
	Out      io.Writer
	DryRun   bool
	// Confirm is called after the plan is printed. An error cancels the replacement.
	Confirm func() error
	// present lists the members that existed before the replacement.
	present []string
}

// ErrSameServer means that Old and New are the same.
var ErrSameServer = errors.New("a server cannot replace itself")

// Run replaces the server.
func (r *Replacement) Run(ctx context.Context) error {
	response, err := List(ctx, r, true)
	if err != nil {
		return err
	}
	members := response.GetMembers()
	for _, m := range members {
		r.present = append(r.present, m.GetId())
	}
	i := slices.Index(r.present, r.Old)
	if i < 0 {
		_, err := quorum.Remove(members, r.Old) // its error lists the members
		return fmt.Errorf("replace member: %w", err)
	}
	switch {
	case r.New == r.Old:
		return ErrSameServer
	case r.New != "" && !slices.Contains(r.present, r.New):
		return fmt.Errorf("replace member: %s has not joined; omit NEW to join a new server now", r.New)
	}
	old := members[i]
	// Remove a waiting server first. Otherwise the new server would be the third, and both would become voters.
	first := isDead(old) || old.GetAwaitsThird()
	if err := r.confirmPlan(members, old); err != nil || r.DryRun {
		return err
	}
	if first {
		if err := r.removeOld(ctx); err != nil {
			return err
		}
	}
	if r.New == "" {
		if err := r.waitForJoin(ctx); err != nil {
			return err
		}
	}
	if !first && old.GetVoter() {
		if err := r.Promote(ctx, r.New); err != nil {
			return err
		}
	}
	// The old server may be the only one that this client knows, so list the members before it stops.
	if members, err = r.remaining(ctx, !first && old.GetVoter()); err != nil {
		return err
	}
	if !first {
		if err := r.removeOld(ctx); err != nil {
			return err
		}
	}
	r.printResult(members, old)
	return nil
}

func isDead(m *clusterv1.Member) bool {
	return m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
}

// confirmPlan prints the plan and asks for confirmation.
func (r *Replacement) confirmPlan(members []*clusterv1.Member, old *clusterv1.Member) error {
	what := "Server %s is running. It will be removed and stopped after the new server has replaced it.\n"
	switch {
	case isDead(old):
		if _, err := quorum.Remove(members, r.Old); err != nil {
			return fmt.Errorf("replace member: %w", err)
		}
		what = "Server %s is unreachable. It will be removed, and cannot return with its current data.\n"
	case old.GetAwaitsThird():
		what = "Server %s is waiting for a third server. It will be removed and stopped first, and the new server will wait in its place.\n"
	}
	_, _ = fmt.Fprintf(r.Out, "Currently, %s.\n"+what, quorum.Of(members), r.Old)
	if r.DryRun {
		return nil
	}
	return r.Confirm()
}

func (r *Replacement) removeOld(ctx context.Context) error {
	if err := r.Remove(ctx, r.Old); err != nil {
		return err
	}
	r.present = slices.DeleteFunc(r.present, func(name string) bool { return name == r.Old })
	_, err := fmt.Fprintf(r.Out, "server %s removed\n", r.Old)
	return err
}

// waitForJoin prints a join command, waits for a new server, and stores its name in r.New.
func (r *Replacement) waitForJoin(ctx context.Context) error {
	callCtx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	created, err := r.CreateToken(callCtx, &clusterv1.CreateTokenRequest{
		Roles:      []clusterv1.CertificateRole{clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER, clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE},
		TtlSeconds: int64(joinTimeout / time.Second),
	}, grpc.WaitForReady(true))
	if err != nil {
		return grpccall.Wrap("create token", err)
	}
	_, _ = fmt.Fprintf(r.Out, `
Within an hour, run this command on the new machine:

  muster start --join %s

(Use `+"`muster server`"+` instead for a server without a node.) Waiting for it to join...
`, created.GetToken())
	ctx, stop := context.WithTimeout(ctx, joinTimeout)
	defer stop()
	err = r.waitFor(ctx, func(members []*clusterv1.Member) bool {
		for _, m := range members {
			if !slices.Contains(r.present, m.GetId()) && isCaughtUp(m) {
				r.New = m.GetId()
				return true
			}
		}
		return false
	})
	if err != nil {
		return fmt.Errorf("no new server has joined: %w", err)
	}
	_, err = fmt.Fprintf(r.Out, "server %s has joined\n", r.New)
	return err
}

// isCaughtUp reports whether a new server has caught up. By then it is a voter, a permanent non-voter, or
// waiting for a third server.
func isCaughtUp(m *clusterv1.Member) bool {
	return m.GetState() == clusterv1.MemberState_MEMBER_STATE_HEALTHY && m.GetApiAddress() != ""
}

// remaining returns the members without the old server.
func (r *Replacement) remaining(ctx context.Context, promoted bool) (members []*clusterv1.Member, err error) {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	// The responding server may not have applied the promotion yet.
	err = r.waitFor(ctx, func(all []*clusterv1.Member) bool {
		members = slices.DeleteFunc(all, func(m *clusterv1.Member) bool { return m.GetId() == r.Old && r.New != r.Old })
		return !promoted || slices.ContainsFunc(members, func(m *clusterv1.Member) bool { return m.GetId() == r.New && m.GetVoter() })
	})
	if err != nil {
		return nil, grpccall.Wrap("list members", err)
	}
	return members, nil
}

// printResult prints the new quorum, and warns if the kubeconfig points to the old server.
func (r *Replacement) printResult(members []*clusterv1.Member, old *clusterv1.Member) {
	out := r.Out
	_, _ = fmt.Fprintf(out, "Now %s.\n", quorum.Of(members))
	if at, err := url.Parse(r.ServerURL); err == nil && old.GetRestAddress() == at.Host {
		_, _ = fmt.Fprintf(out, "The kubeconfig points to %s, which was removed. Create a new kubeconfig on a remaining server:\n  sudo muster kubeconfig --server-dir /var/lib/muster/server --output admin.kubeconfig\n", at.Host)
	}
}
