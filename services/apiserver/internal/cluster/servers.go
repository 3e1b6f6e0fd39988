package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/membership/quorum"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// serversTable maps a server's name to its Addresses in JSON.
const serversTable = "_servers"

// transferTimeout bounds the transfer of the leadership from a server that is removed.
const transferTimeout = 3 * time.Second

// undoTimeout limits restoring a server's record after its removal failed.
const undoTimeout = 5 * time.Second

// writeServer records this server's addresses, version and supported feature level.
func (s *Service) writeServer(ctx context.Context) error {
	view, err := s.config.Membership.Read(ctx)
	if err != nil {
		return fmt.Errorf("announce server: %w", err)
	}
	own := s.config.Addresses
	own.LevelSince = time.Now().UTC()
	if level, since := announcedLevel(view, s.config.Name); level == own.Level && !since.IsZero() && since.Before(own.LevelSince) {
		own.LevelSince = since // a future time comes from a wrong clock
	}
	value, err := json.Marshal(own)
	if err != nil {
		return fmt.Errorf("announce server: %w", err)
	}
	if entry, ok := view.Get(state.Key{Resource: serversTable, Name: s.config.Name}); ok && bytes.Equal(entry.Value(), value) {
		return nil
	}
	_, err = s.config.Membership.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{{
		Key:    &storev1.Key{Resource: serversTable, Name: s.config.Name},
		Action: storev1.Action_ACTION_PUT,
		Value:  value,
	}}})
	if err != nil {
		return fmt.Errorf("announce server: %w", err)
	}
	return nil
}

// servers reads what the servers announced, from a view; this server is always
// among them.
func (s *Service) servers(view state.View) map[string]Addresses {
	out := make(map[string]Addresses)
	for entry := range view.List(serversTable, "") {
		var a Addresses
		if err := json.Unmarshal(entry.Value(), &a); err != nil {
			s.logger.Warn("decoding a server record failed; restart that server to rewrite it", "server", entry.Key.Name, "error", err)
			continue
		}
		out[entry.Key.Name] = a
	}
	out[s.config.Name] = s.config.Addresses
	return out
}

// sortedAddresses returns one address of each server, this one's first.
func (s *Service) sortedAddresses(view state.View, pick func(Addresses) string) []string {
	servers := s.servers(view)
	var out []string
	for name, a := range servers {
		if address := pick(a); address != "" && name != s.config.Name {
			out = append(out, address)
		}
	}
	slices.Sort(out)
	return append([]string{pick(s.config.Addresses)}, out...)
}

// RESTAddresses returns the REST host:port of the other servers, from the local state.
func (s *Service) RESTAddresses() []string {
	return s.sortedAddresses(s.config.Replica.Store().View(), func(a Addresses) string { return a.REST })[1:]
}

func (s *Service) gossipSeeds(context.Context) []string {
	known := s.sortedAddresses(s.config.Replica.Store().View(), func(a Addresses) string { return a.Gossip })[1:]
	if len(known) == 0 {
		return s.config.GossipSeeds
	}
	return known
}

// ListMembers implements ClusterService. It uses the local state, so it works without a leader.
func (s *Service) ListMembers(ctx context.Context, r *clusterv1.ListMembersRequest) (*clusterv1.ListMembersResponse, error) {
	servers := s.servers(s.config.Replica.Store().View())
	out := &clusterv1.ListMembersResponse{
		ClusterId: s.config.ClusterID, Epoch: s.config.Replica.Epoch(), Level: s.config.Replica.Store().View().Level(),
		Networking:       s.plan().Message(),
		Traffic:          s.trafficMessage(),
		NoSeccompDefault: !settings.Or(s.config.Settings.Get().SeccompDefault, !s.config.NoSeccompDefault),
		RefreshSeconds:   join.RefreshSeconds(s.config.Replica.Store().View().Count("nodes", ""), false),
		SigningCaPin:     s.config.Authority.PinFor(pki.AdminIdentity()),
	}
	for _, ca := range s.config.Authority.Bundle() {
		out.TrustedCaPins = append(out.TrustedCaPins, pki.PinOf(ca))
	}
	if r.GetWithState() {
		out.Members, out.HashIndex = s.config.Replica.MemberStatuses(ctx)
	} else {
		for _, m := range s.config.Members() {
			out.Members = append(out.Members, &clusterv1.Member{Id: m.ID, RaftAddress: m.Address, Leader: m.Leader, Voter: m.Voter})
		}
	}
	external := externalIPsFor(ctx, servers)
	for _, m := range out.GetMembers() {
		a := servers[m.GetId()]
		m.ApiAddress, m.RestAddress, m.Version, m.Level = external.Translate(a.API), external.Translate(a.REST), a.Version, max(a.Level, 1)
	}
	slices.SortFunc(out.Members, func(a, b *clusterv1.Member) int { return strings.Compare(a.GetId(), b.GetId()) })
	return out, nil
}

// TransferLeadership implements ClusterService.
func (s *Service) TransferLeadership(ctx context.Context, r *clusterv1.TransferLeadershipRequest) (*clusterv1.TransferLeadershipResponse, error) {
	if r.GetId() != "" {
		m, err := s.member(r.GetId())
		if err != nil {
			return nil, err
		}
		if !m.Voter {
			return nil, status.Errorf(codes.FailedPrecondition, "server %q is a non-voter and cannot be the leader", m.ID)
		}
	}
	leader, err := s.config.Replica.TransferLeadership(ctx, r.GetId())
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%v: `muster member list` shows which servers are healthy", err)
	}
	s.logger.Info("leadership transferred", "leader", leader)
	return &clusterv1.TransferLeadershipResponse{Id: leader}, nil
}

// member returns a Raft member, or NOT_FOUND with the list of members.
func (s *Service) member(id string) (RaftMember, error) {
	var names []string
	for _, m := range s.config.Members() {
		if m.ID == id {
			return m, nil
		}
		names = append(names, m.ID)
	}
	slices.Sort(names)
	return RaftMember{}, status.Errorf(codes.NotFound, "server %q is not a member; the members are %s", id, strings.Join(names, ", "))
}

// AddServer implements ClusterService.
func (s *Service) AddServer(ctx context.Context, r *clusterv1.AddServerRequest) (*clusterv1.AddServerResponse, error) {
	if user, want := callerName(ctx), serverUser(r.GetId()); user != want {
		return nil, status.Errorf(codes.PermissionDenied, "user %q may only add itself, not server %q", user, r.GetId())
	}
	if _, _, err := net.SplitHostPort(r.GetRaftAddress()); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "raft address %q: %v", r.GetRaftAddress(), err)
	}
	members := s.config.Members()
	if len(members) == 0 {
		// Servers that start together call each other. Blocking here would keep the caller from a server that
		// can add it.
		return nil, status.Error(codes.Unavailable, "this server has not joined the cluster yet")
	}
	for _, m := range members {
		if m.ID == r.GetId() && m.Address == r.GetRaftAddress() && m.Voter == !r.GetNonVoter() {
			return &clusterv1.AddServerResponse{}, nil
		}
	}
	if err := s.checkServerName(ctx, r.GetId()); err != nil {
		return nil, err
	}
	add := s.config.Replica.AddVoter
	if r.GetNonVoter() {
		add = s.config.Replica.AddNonvoter
	}
	if err := add(ctx, r.GetId(), r.GetRaftAddress()); err != nil {
		return nil, status.Errorf(codes.Unavailable, "add server %s at %s: %v", r.GetId(), r.GetRaftAddress(), err)
	}
	s.logger.Info("server added", "server", r.GetId(), "raft", r.GetRaftAddress(), "non-voter", r.GetNonVoter())
	return &clusterv1.AddServerResponse{}, nil
}

// PromoteServer implements ClusterService.
func (s *Service) PromoteServer(ctx context.Context, r *clusterv1.PromoteServerRequest) (*clusterv1.PromoteServerResponse, error) {
	m, err := s.member(r.GetId())
	if err != nil {
		return nil, err
	}
	if m.Voter {
		return &clusterv1.PromoteServerResponse{}, nil
	}
	if err := s.config.Replica.Promote(ctx, r.GetId()); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%v: `muster member list` shows which servers are healthy", err)
	}
	s.logger.Info("server promoted to voter", "server", r.GetId())
	return &clusterv1.PromoteServerResponse{}, nil
}

// RemoveServer implements ClusterService.
func (s *Service) RemoveServer(ctx context.Context, r *clusterv1.RemoveServerRequest) (*clusterv1.RemoveServerResponse, error) {
	m, err := s.member(r.GetId())
	if err != nil {
		return nil, err
	}
	standings, _ := s.config.Replica.MemberStatuses(ctx)
	if _, err := quorum.Remove(standings, m.ID); err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	if m.Leader {
		s.transferBeforeRemoval(ctx)
	}
	if err := s.removeServer(ctx, r.GetId()); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	s.logger.Info("server removed", "server", r.GetId())
	return &clusterv1.RemoveServerResponse{}, nil
}

// transferBeforeRemoval transfers leadership before the leader is removed, so that the others need not wait
// for a timeout.
func (s *Service) transferBeforeRemoval(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if _, err := s.config.Replica.TransferLeadership(ctx, ""); err != nil {
		s.logger.Warn("leadership transfer before removing the leader failed", "server", s.config.Name, "error", err)
	}
}

// removeServer deletes a server's record and removes it from Raft. The removal comes last, because a server
// that removes itself stops soon after.
func (s *Service) removeServer(ctx context.Context, id string) error {
	key := &storev1.Key{Resource: serversTable, Name: id}
	entry, known := s.config.Replica.Store().View().Get(state.Key{Resource: serversTable, Name: id})
	forget := &storev1.Operation{Key: key, Action: storev1.Action_ACTION_DELETE}
	if _, err := s.config.Membership.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{forget}}); err != nil {
		return fmt.Errorf("delete the record of server %s: %w", id, err)
	}
	err := s.config.Replica.RemoveServer(ctx, id)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("remove server %s: %w", id, err)
	if !known || !slices.ContainsFunc(s.config.Members(), func(m RaftMember) bool { return m.ID == id }) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	remember := &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: entry.Value()}
	_, again := s.config.Membership.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{remember}})
	return errors.Join(err, again)
}
