package upgrader

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/model/nodestate"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// coordinator is a machine's access to the upgrade status for one step. Call read first.
type coordinator interface {
	// read ignores orders with a serial below seen.
	read(ctx context.Context, seen int64) (view, error)
	publish(ctx context.Context, r upgradestatus.Report) error
	// claim announces that the machine is about to restart, or returns why it must not.
	claim(ctx context.Context, r upgradestatus.Report) error
}

// view is what a machine knows of an upgrade.
type view struct {
	order         order.Order // zero unless its signature is valid
	running, mine bool
}

// standalone is the coordinator of a standalone scheduler or controller manager, which follows only the
// package manager.
type standalone struct{}

func (standalone) read(context.Context, int64) (view, error)           { return view{}, nil }
func (standalone) publish(context.Context, upgradestatus.Report) error { return nil }
func (standalone) claim(context.Context, upgradestatus.Report) error   { return nil }

type nodeCoordinator struct {
	*cluster
	own *corev1.Node
	// refused is why the order assigned to the node is invalid.
	refused error
}

func (s *nodeCoordinator) read(ctx context.Context, seen int64) (v view, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if s.own, err = sdk.Get[*corev1.Node](ctx, s.client, "", s.node); err != nil || upgradestatus.OrderOf(s.own) == "" {
		return v, err
	}
	v.order, s.refused = order.Open(upgradestatus.OrderOf(s.own), s.pair)
	if s.refused == nil {
		s.refused = v.order.Current(seen, time.Now())
	}
	if s.refused != nil && s.stale() {
		return v, s.refused
	}
	v.mine = s.refused == nil && !v.order.Aborted && slices.Contains(v.order.Nodes, s.node)
	v.running = v.mine
	return v, nil
}

func (s *nodeCoordinator) publish(ctx context.Context, r upgradestatus.Report) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if s.refused != nil {
		r.Detail = s.refused.Error()
	}
	return upgradestatus.PublishReport(ctx, s.client, s.own, r)
}

func (s *nodeCoordinator) claim(ctx context.Context, r upgradestatus.Report) error {
	members, err := s.members(ctx, false)
	if err != nil {
		return err
	}
	if err := upgradestatus.MayFollow(r.Attempt, members); err != nil {
		return err
	}
	return s.publish(ctx, r)
}

type serverCoordinator struct {
	*cluster
	board *upgradestatus.Board
	// silence lasts from step to step.
	silence *upgradestatus.Silence
}

// read also advances the upgrade, as every server's upgrader does.
func (s *serverCoordinator) read(ctx context.Context, seen int64) (v view, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if s.board, err = upgradestatus.Read(ctx, s.client); err != nil {
		return v, err
	}
	members, err := s.members(ctx, false)
	if err != nil {
		return v, err
	}
	if find(members, s.server) == nil {
		return v, fmt.Errorf("server %s is not a member of its cluster", s.server)
	}
	maps.DeleteFunc(s.board.Servers, func(name string, _ upgradestatus.Report) bool { return find(members, name) == nil })
	if v.order, err = order.Open(s.board.Order, s.pair); err == nil {
		err = v.order.Current(seen, time.Now())
	}
	if s.board.Progress.Phase != upgradestatus.Running {
		return v, nil
	}
	if err != nil && s.stale() {
		return v, err
	}
	if err != nil {
		s.board.Progress = s.board.Progress.Stop(err.Error(), time.Now())
	} else if err := s.advance(ctx, v.order, members); err != nil {
		return v, err
	}
	turn, ok := s.board.Progress.Turn(v.order)
	v.running, v.mine = true, ok && turn == order.Turn{Name: s.server, Server: true}
	return v, s.board.Write(ctx, s.client, time.Now())
}

func (s *serverCoordinator) advance(ctx context.Context, o order.Order, members []*clusterv1.Member) error {
	turn, ok := s.board.Progress.Turn(o)
	switch {
	case ok && !turn.Server:
		return s.advanceAtNode(ctx, o, turn.Name)
	case find(members, turn.Name) != nil:
		return s.advanceAtServer(ctx, o, turn.Name)
	}
	s.board.Progress = s.board.Progress.Advance(o, nil, time.Now())
	return nil
}

func (s *serverCoordinator) advanceAtServer(ctx context.Context, o order.Order, name string) error {
	m := upgradestatus.Machine{Name: name, Healthy: true, Report: s.board.Servers[name]}
	// The members' states take a request to every server, and matter only while a rollback waits for a report.
	if o.Back && m.Report.Serial != o.Serial && name != s.server {
		members, err := s.members(ctx, true)
		if err != nil {
			return err
		}
		m.Healthy = find(members, name).GetState() == clusterv1.MemberState_MEMBER_STATE_HEALTHY
	}
	s.advanceAt(o, m)
	return nil
}

func (s *serverCoordinator) advanceAtNode(ctx context.Context, o order.Order, name string) error {
	before := s.board.Progress
	node, err := sdk.Get[*corev1.Node](ctx, s.client, "", name)
	if apierrors.IsNotFound(err) {
		s.board.Progress = before.Advance(o, nil, time.Now())
		return nil
	}
	if err != nil {
		return err
	}
	s.advanceAt(o, upgradestatus.Machine{Name: name, Healthy: nodestate.Ready(node), Report: upgradestatus.ReportOf(node)})
	if s.board.Progress != before {
		return upgradestatus.Withdraw(ctx, s.client, name)
	}
	return upgradestatus.AssignOrder(ctx, s.client, node, s.board.Order)
}

// advanceAt updates the progress from the machine whose turn it is.
func (s *serverCoordinator) advanceAt(o order.Order, m upgradestatus.Machine) {
	before := s.board.Progress
	s.board.Progress = before.Advance(o, &m.Report, time.Now())
	if s.board.Progress == before {
		s.board.Progress = s.silence.Observe(o, before, m, time.Now())
	}
}

func (s *serverCoordinator) publish(ctx context.Context, r upgradestatus.Report) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s.board.Servers[s.server] = r
	return s.board.Write(ctx, s.client, time.Now())
}

// claim succeeds for one server at a time, because the write fails if the status changed since it was read.
func (s *serverCoordinator) claim(ctx context.Context, r upgradestatus.Report) error {
	if other := s.board.Trying(s.server, time.Now()); other != "" {
		return fmt.Errorf("server %s is changing its version", other)
	}
	for _, name := range slices.Sorted(maps.Keys(s.board.Servers)) {
		if other := s.board.Servers[name]; r.Serial == 0 && name != s.server && other.State == upgradestatus.Failed && other.Target == r.Target {
			return fmt.Errorf("the version has failed on %s; `muster upgrade %s` tries again", name, r.Target)
		}
	}
	members, err := s.members(ctx, true)
	if err != nil {
		return err
	}
	if err := upgradestatus.MayRestart(s.server, members); err != nil {
		return err
	}
	if err := s.publish(ctx, r); err != nil {
		return err
	}
	return s.stepDown(ctx, members)
}

// stepDown transfers the leadership to a healthy voter.
func (s *serverCoordinator) stepDown(ctx context.Context, members []*clusterv1.Member) error {
	if !find(members, s.server).GetLeader() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var errs []error
	for _, m := range members {
		if !m.GetVoter() || m.GetId() == s.server || m.GetState() != clusterv1.MemberState_MEMBER_STATE_HEALTHY {
			continue
		}
		_, err := clusterv1.NewClusterServiceClient(s.client.Conn()).TransferLeadership(ctx, &clusterv1.TransferLeadershipRequest{Id: m.GetId()})
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("transfer leadership: %w", err))
	}
	return errors.Join(errs...)
}
