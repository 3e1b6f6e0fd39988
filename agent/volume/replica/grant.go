package replica

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/wait"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// fenceMargin covers clocks that run at different rates, and the granularity of the kernel's timeouts.
const fenceMargin = 500 * time.Millisecond

// concurrentTerms is how many terms of one request begin together. Each needs a read, which can take seconds on
// a slow link.
const concurrentTerms = 32

// Renew implements ReplicaService. Only a term's first lease needs the API and the disk, so leases continue while
// the servers are down.
func (n *Node) Renew(ctx context.Context, request *volumev1.RenewRequest) (*volumev1.RenewResponse, error) {
	if err := checkCount(request.GetVolumes()); err != nil {
		return nil, err
	}
	caller := n.cfg.Caller(ctx)
	// The other leases of the request must not be late, and only the caller knows its timeout.
	timeout := minCallTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(time.Until(deadline), maxCallTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()
	var beginning errgroup.Group
	beginning.SetLimit(concurrentTerms)
	for _, ref := range request.GetVolumes() {
		_, r := n.records.find(ref.GetUid())
		if r.UID == "" || r.Granted >= ref.GetTerm() {
			continue
		}
		beginning.Go(func() error {
			if err := n.beginTerm(ctx, ref, caller); err != nil {
				n.cfg.Logger.Debug("lease denied", "volume", ref.GetName(), "error", err)
			}
			return nil
		})
	}
	_ = beginning.Wait()
	response := &volumev1.RenewResponse{}
	for _, ref := range request.GetVolumes() {
		response.Granted = append(response.Granted, n.states.grant(&n.records, ref, caller))
	}
	return response, nil
}

func (n *Node) beginTerm(ctx context.Context, ref *volumev1.ReplicaVolume, caller string) error {
	v, err := n.read(ctx, ref)
	if err != nil {
		return err
	}
	if !v.armed() || v.Term != ref.GetTerm() || v.Standby != n.cfg.Host || v.primary != caller {
		return failedPrecondition("term %d is not armed between these nodes", ref.GetTerm())
	}
	return n.records.update(func(all map[string]Record) error {
		r := all[v.Handle]
		if r.UID != v.uid() || r.Granted >= v.Term {
			return nil
		}
		r.Granted = v.Term
		r.Grantee = caller
		all[v.Handle] = r
		// Fence must find this time as soon as it finds the term: the primary granted itself the first lease.
		n.states.update(r.UID, func(state *volumeState) { state.granted = time.Now() })
		return nil
	})
}

// grant reads the record and notes the time under one lock. Fence therefore either sees the time, or has already
// revoked the term.
func (s *volumeStates) grant(records *records, ref *volumev1.ReplicaVolume, caller string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, r := records.find(ref.GetUid())
	if r.Granted != ref.GetTerm() || r.Grantee != caller || r.Revoked >= r.Granted {
		return false
	}
	state := s.byUID[r.UID]
	state.granted = time.Now()
	s.byUID[r.UID] = state
	return true
}

// Fence implements ReplicaService.
func (n *Node) Fence(ctx context.Context, request *volumev1.FenceRequest) (*volumev1.FenceResponse, error) {
	refs := request.GetVolumes()
	if err := checkCount(refs); err != nil {
		return nil, err
	}
	if err := n.revoke(refs); err != nil {
		return nil, err
	}
	// No lease is granted after the revocation, so the last grant is final.
	expiry := n.lastGrant(refs).Add(localvolume.LeaseDuration + fenceMargin)
	if !wait.Sleep(ctx, time.Until(expiry)) {
		return nil, ctx.Err()
	}
	return &volumev1.FenceResponse{}, nil
}

// revoke durably ends the terms of all volumes, or of none.
func (n *Node) revoke(refs []*volumev1.ReplicaVolume) error {
	return n.records.update(func(all map[string]Record) error {
		for _, ref := range refs {
			handle, r := n.records.find(ref.GetUid())
			if r.Granted == 0 || r.Granted != ref.GetTerm() {
				return failedPrecondition("node %s has granted no lease for PersistentVolume %s in term %d", n.cfg.Host, ref.GetName(), ref.GetTerm())
			}
			has, err := hasCopy(n.cfg.Disk, handle, r)
			if err != nil {
				return err
			}
			if !has || r.Copy.Epoch != ref.GetEpoch() {
				return failedPrecondition("node %s has no complete copy of PersistentVolume %s in epoch %d", n.cfg.Host, ref.GetName(), ref.GetEpoch())
			}
			r.Revoked = r.Granted
			all[handle] = r
		}
		return nil
	})
}

// lastGrant returns the latest time at which this node may have granted a lease for one of the volumes.
func (n *Node) lastGrant(refs []*volumev1.ReplicaVolume) time.Time {
	last := n.started // The previous process may have granted a lease just before it ended.
	for _, ref := range refs {
		granted := n.states.get(ref.GetUid()).granted
		if granted.After(last) {
			last = granted
		}
	}
	return last
}
