package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/wait"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// networkingTable holds the cluster's CIDRs and domain as JSON. A cluster with the defaults has no entry.
	networkingTable = "_networking"
	// networkingRetry is the delay after a failed read or write of the plan.
	networkingRetry = 200 * time.Millisecond
)

var networkingKey = state.Key{Resource: networkingTable, Name: "cluster"}

// NetworkingOf returns the CIDRs and domain stored in a state.
func NetworkingOf(view state.View) (clusternetwork.Plan, error) {
	entry, ok := view.Get(networkingKey)
	if !ok {
		return clusternetwork.Default(), nil
	}
	return NetworkingIn(entry)
}

// NetworkingIn reads the plan from its entry.
func NetworkingIn(entry *state.Entry) (clusternetwork.Plan, error) {
	var p clusternetwork.Plan
	if err := json.Unmarshal(entry.Value(), &p); err != nil {
		return p, fmt.Errorf("read the cluster's CIDRs: %w", err)
	}
	return p.OrDefault(), nil
}

// HoldsNetworking reports whether an entry is the network plan.
func HoldsNetworking(entry *state.Entry) bool { return entry.Key.Plain() == networkingKey }

// Settled is closed once the stored network plan matches this server's.
func (s *Service) Settled() <-chan struct{} { return s.settled }

// syncNetworking verifies that this server's network plan is the cluster's. The bootstrapping server stores
// it. A mismatch is fatal, because Services would get wrong addresses.
func (s *Service) syncNetworking(ctx context.Context) error {
	for said := false; ; {
		has, err := s.networking(ctx)
		switch {
		case err != nil:
			s.logger.Debug("the cluster's CIDRs are not known yet", "server", s.config.Name, "error", err)
		case has == s.config.Networking, has.Extends(s.config.Networking):
			// If the cluster has become dual-stack, plan makes the server restart.
			close(s.settled)
			return nil
		case has.IsZero() && !said:
			// Servers provisioned together may start before the first has stored the plan.
			said = true
			s.logger.Info("waiting for the first server to store the cluster's CIDRs", "server", s.config.Name)
		case !has.IsZero():
			return fmt.Errorf("this server is configured with pod CIDR %s, Service CIDR %s and domain %s, but its cluster has %s, %s and %s: move the server's directory (by default /var/lib/muster/server) away and rejoin",
				clusternetwork.Text(s.config.Networking.PodCIDRs()), clusternetwork.Text(s.config.Networking.ServiceCIDRs()), s.config.Networking.Domain,
				clusternetwork.Text(has.PodCIDRs()), clusternetwork.Text(has.ServiceCIDRs()), has.Domain)
		}
		if !wait.Sleep(ctx, networkingRetry) {
			return nil
		}
	}
}

// networking returns the stored plan. It first writes the plan if this server bootstraps the cluster or makes
// it dual-stack.
func (s *Service) networking(ctx context.Context) (clusternetwork.Plan, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return clusternetwork.Plan{}, err
	}
	has, err := NetworkingOf(view)
	forms := has.IsZero() && s.config.Founder && !s.config.Networking.IsZero()
	if err != nil || (!forms && !s.config.Networking.Extends(has)) {
		return has, err
	}
	value, err := json.Marshal(s.config.Networking)
	if err != nil {
		return has, err
	}
	put := &storev1.Operation{
		Key:    &storev1.Key{Resource: networkingKey.Resource, Name: networkingKey.Name},
		Action: storev1.Action_ACTION_PUT, Precondition: storev1.Precondition_PRECONDITION_ABSENT, Value: value,
	}
	if e, ok := view.Get(networkingKey); ok {
		put.Precondition, put.Revision = storev1.Precondition_PRECONDITION_REVISION, e.ModRevision
	}
	if _, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{put}}); err != nil {
		return has, err
	}
	view, err = s.config.Replica.Read(ctx) // Another server may have written first.
	if err != nil {
		return has, err
	}
	return NetworkingOf(view)
}

// plan returns the plan to send to members. If the cluster has become dual-stack since this server started,
// members and this server learn that here and restart.
func (s *Service) plan() clusternetwork.Plan {
	if has, err := NetworkingOf(s.config.Replica.Store().View()); err == nil && has.Extends(s.config.Networking) {
		return has
	}
	return s.config.Networking
}
