package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/notify"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver"
)

const (
	// peerTimeout limits a call to another server, and peerRetryInterval separates rounds of calls.
	peerTimeout       = 5 * time.Second
	peerRetryInterval = 100 * time.Millisecond
	// readyTimeout is how long a server may be without a leader before it checks that it is still a member.
	// membershipInterval is how often it tests for a leader.
	readyTimeout       = 3 * time.Second
	membershipInterval = 2 * time.Second
	// waitLogInterval is how often a waiting server logs a warning.
	waitLogInterval = 5 * time.Second
)

var errRemoved = errors.New("this server was removed from the cluster")

// Removed reports whether Run returned because the server was removed from its cluster.
func Removed(err error) bool {
	return errors.Is(err, errRemoved) || errors.Is(err, apiserver.ErrRemoved)
}

// apiAddresses returns the servers' gRPC addresses, this server's first.
func (s *controlPlane) apiAddresses() []string {
	return append([]string{memberaddr.Join(s.config.AdvertiseAddress, memberaddr.GRPCPort)}, s.others(*s.servers.Load())...)
}

func (s *controlPlane) others(addresses []string) []string {
	var out []string
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil && host != s.config.AdvertiseAddress {
			out = append(out, address)
		}
	}
	return out
}

// peers returns the other servers' gRPC addresses, from both the saved list and the Raft configuration. A
// server that was stopped early still has its initial list.
func (s *controlPlane) peers() []string {
	known := s.others(*s.servers.Load())
	for _, address := range s.apiserver.RaftAddresses() {
		if host, _, err := net.SplitHostPort(address); err == nil {
			known = append(known, s.others([]string{memberaddr.Join(host, memberaddr.GRPCPort)})...)
		}
	}
	slices.Sort(known)
	return slices.Compact(known)
}

func (s *controlPlane) raftAddress() string {
	return memberaddr.Join(s.config.AdvertiseAddress, memberaddr.RaftPort)
}

// checkLog prevents a server that has lost its Raft log from starting with an empty one. It may have voted,
// or acknowledged writes that no other server has.
func (s *controlPlane) checkLog() error {
	if !s.membership.Started {
		return nil
	}
	dir := filepath.Join(s.config.DataDir, "raft")
	for _, name := range []string{"member.json", "log"} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			return nil // the replica detects any other damage
		}
	}
	return fmt.Errorf("this server's Raft log is missing from %s, and the server may have voted or acknowledged writes. If other "+
		"servers are running, remove this server there (`muster member remove %s`), move %s away and join with a new "+
		"token (`muster token create --role server`). Otherwise restore %s from a backup, or move %s away and create a "+
		"new cluster",
		dir, s.membership.Name, s.config.DataDir, dir, s.config.DataDir)
}

// markStarted records that the Raft log exists, before any peer can rely on it.
func (s *controlPlane) markStarted() error {
	if s.membership.Started {
		return nil
	}
	failpoint.Hit("server/started")
	s.membership.Started = true
	return s.membership.Save(s.config.DataDir)
}

// markEntered records that the server is a member. From then on it never bootstraps a cluster, and absence
// from the member list means that it was removed.
func (s *controlPlane) markEntered() error {
	if s.membership.Entered && !s.membership.Bootstrap {
		return nil
	}
	failpoint.Hit("server/entered")
	s.membership.Entered, s.membership.Bootstrap = true, false
	return s.membership.Save(s.config.DataDir)
}

// awaitMembership waits until this server is ready. Unless it bootstraps the cluster, it asks its peers to
// add it, or checks that it is still a member.
func (s *controlPlane) awaitMembership(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	ready, done := context.WithCancel(ctx)
	group.Go(func() error {
		defer done()
		return s.apiserver.WaitReady(ctx)
	})
	group.Go(func() error {
		s.logWaiting(ready)
		return nil
	})
	group.Go(func() error {
		for !s.membership.Bootstrap {
			if added, err := s.queryPeers(ready); added || err != nil {
				return err
			}
			if !wait.Sleep(ready, peerRetryInterval) {
				break
			}
		}
		return nil
	})
	return group.Wait()
}

// watchMembership checks that this server is still a member whenever it has had no leader for a while. A
// removed server is not always notified.
func (s *controlPlane) watchMembership(ctx context.Context) error {
	var line notify.Line
	defer line.Set("")
	for tick.Wait(ctx, membershipInterval) {
		try, cancel := context.WithTimeout(ctx, readyTimeout)
		err := s.apiserver.WaitReady(try)
		cancel()
		line.Set(s.statusLine(err == nil || ctx.Err() != nil))
		if err == nil {
			continue
		}
		if _, err := s.queryPeers(ctx); err != nil {
			return err
		}
	}
	return nil
}

// queryPeers calls each other server once. It adds a server that was never a member, and returns an error if
// this server was removed.
func (s *controlPlane) queryPeers(ctx context.Context) (added bool, err error) {
	for _, address := range s.peers() {
		err := s.callPeer(ctx, address, func(ctx context.Context, client clusterv1.ClusterServiceClient) error {
			if s.membership.Entered {
				return s.confirm(ctx, address, client)
			}
			err := s.add(ctx, client)
			added = err == nil
			return err
		})
		if status.Code(err) == codes.AlreadyExists {
			err = fmt.Errorf("%w: %s: to join again, move %s away and start with another --name and a new token", errRemoved, status.Convert(err).Message(), s.config.DataDir)
		}
		if added || errors.Is(err, errRemoved) {
			return added, err
		}
		if err != nil && ctx.Err() == nil {
			why := address + ": " + status.Convert(err).Message()
			s.notReadyReason.Store(&why)
		}
	}
	return false, nil
}

// callPeer calls one server.
func (s *controlPlane) callPeer(ctx context.Context, address string, call func(context.Context, clusterv1.ClusterServiceClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	conn, err := join.Connect(address, s.own.PeerTLS(pki.IsServer, "h2"), nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	return call(ctx, clusterv1.NewClusterServiceClient(conn))
}

func (s *controlPlane) add(ctx context.Context, client clusterv1.ClusterServiceClient) error {
	_, err := client.AddServer(ctx, &clusterv1.AddServerRequest{Id: s.membership.Name, RaftAddress: s.raftAddress(), NonVoter: s.membership.NonVoter})
	return err
}

// confirm checks with a peer that this server is still a member, and updates its address if it changed.
func (s *controlPlane) confirm(ctx context.Context, address string, client clusterv1.ClusterServiceClient) error {
	response, err := client.ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil {
		return err
	}
	if response.GetEpoch() != s.apiserver.Epoch() {
		return nil // the replica determines which epoch is outdated
	}
	switch memberStatus(response.GetMembers(), address, s.membership.Name, s.raftAddress()) {
	case removed:
		return fmt.Errorf("%w, according to %s: to join again, move %s away and start with a new token (`muster token create --role server`)",
			errRemoved, address, s.config.DataDir)
	case moved:
		return s.add(ctx, client)
	}
	return nil
}

// The results of memberStatus.
const (
	inconclusive = iota // the list is not from the leader
	member
	moved
	removed
)

// memberStatus evaluates the member list from the server at an API address. Only the leader's list is
// authoritative: a follower may lag and not know this server yet.
func memberStatus(members []*clusterv1.Member, from, name, raftAddress string) int {
	if !slices.ContainsFunc(members, func(m *clusterv1.Member) bool { return m.GetLeader() && m.GetApiAddress() == from }) {
		return inconclusive
	}
	i := slices.IndexFunc(members, func(m *clusterv1.Member) bool { return m.GetId() == name })
	switch {
	case i < 0:
		return removed
	case members[i].GetRaftAddress() != raftAddress:
		return moved
	}
	return member
}

// logWaiting periodically reports why the server is not ready, until ctx ends.
func (s *controlPlane) logWaiting(ctx context.Context) {
	var line notify.Line
	defer line.Set("")
	for wait.Sleep(ctx, waitLogInterval) {
		line.Set(s.statusLine(false))
		if obstacle := s.apiserver.Obstacle(); obstacle != nil {
			s.logger.Warn("not ready yet: the cluster's data is from an older release", "server", s.config.Name, "error", obstacle)
			continue
		}
		args := []any{"others", s.peers()}
		if why := s.notReadyReason.Load(); why != nil {
			args = append(args, "last error", *why)
		}
		s.logger.Warn("not ready yet: waiting for a quorum of servers", args...)
	}
}

// keepServers keeps the saved server list current, so that this server finds its peers after a restart even
// if all the original ones are gone.
func (s *controlPlane) keepServers(ctx context.Context) error {
	conn, err := join.Connect(s.apiAddresses()[0], s.own.PeerTLS(pki.IsServer, "h2"), nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	return join.KeepServers(ctx, s.config.Logger, s.config.DataDir, s.config.AdvertiseAddress, s.membership, clusterv1.NewClusterServiceClient(conn),
		func(m join.Membership) {
			s.servers.Store(&m.APIAddresses)
			s.updateKubeconfigServers(m.APIAddresses)
		})
}
