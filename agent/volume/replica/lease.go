package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/process/wait"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	renewInterval = 4 * time.Second
	// renewRetry replaces renewInterval after a failure.
	renewRetry = time.Second
	// minCallTimeout applies on a LAN. maxCallTimeout leaves time to renew and then to disarm within one lease.
	minCallTimeout = 2 * time.Second
	maxCallTimeout = 5 * time.Second
	// disarmMargin plus the call timeout is how long before a lease expires the primary gives up on the standby.
	disarmMargin = 4 * time.Second
)

// callTimeout bounds a renewal, and the write that disarms a term. Fencing is safe with any value.
func (n *Node) callTimeout() time.Duration {
	slowest := max(n.reads.Timeout(minCallTimeout), n.renewals.Timeout(minCallTimeout))
	return min(slowest, maxCallTimeout)
}

func (v localVolume) armed() bool {
	return v.Armed && v.Standby != "" && v.pv.Annotations[localvolume.AnnotationDisarmed] != strconv.FormatInt(v.Term, 10)
}

// lease is the state of a volume whose record is Fenced.
type lease struct {
	name, uid   string
	epoch, term int64
	// until is when the pods lose their network. It is zero if only the kernel knows, as after a restart.
	until time.Time
	// installed is true if all pods have their fence.
	installed bool
	// ended is true if the term can no longer lead to a promotion.
	ended bool
}

func (l *lease) ref() *volumev1.ReplicaVolume {
	return &volumev1.ReplicaVolume{Name: l.name, Uid: l.uid, Epoch: l.epoch, Term: l.term}
}

// endedBy reports whether a placement has replaced or disarmed the lease's term.
func (l *lease) endedBy(v localVolume) bool {
	if l.epoch != v.Epoch {
		return false
	}
	disarmed := v.Term == l.term && !v.armed()
	return v.Term > l.term || disarmed
}

// leases is the primary's side of the lease protocol.
type leases struct {
	node *Node
	wake signal
	// mutex is held while the fields below or the fences change. It is never held during an RPC.
	// It is a channel so that virtual time advances while a goroutine waits for it.
	mutex    chan struct{}
	byHandle map[string]*lease
	// admitted is the pod that last passed a volume's gate, which may not be one of its users yet.
	admitted map[string]string
}

func (s *leases) lock() (unlock func()) {
	s.mutex <- struct{}{}
	return func() { <-s.mutex }
}

func (s *leases) load(n *Node) {
	*s = leases{
		node:     n,
		wake:     make(signal, 1),
		mutex:    make(chan struct{}, 1),
		byHandle: map[string]*lease{},
		admitted: map[string]string{},
	}
	for handle, r := range n.records.all() {
		if r.Fenced {
			s.byHandle[handle] = &lease{name: r.Name, uid: r.UID, epoch: r.Live.Epoch, term: r.Asked}
		}
	}
}

func (s *leases) run(ctx context.Context) error {
	for {
		start := time.Now()
		due, delay := s.reconcile(ctx)
		renewed := s.renewAll(ctx, due)
		if !renewed {
			delay = renewRetry
		}
		if delay > 0 { // A burst of changes must not cause a burst of renewals.
			if !wait.Sleep(ctx, renewRetry/4) {
				return ctx.Err()
			}
			delay = max(delay-time.Since(start), 1)
		}
		if err := s.wake.wait(ctx, delay); err != nil {
			return err
		}
	}
}

// reconcile follows the cached placements. It returns the leases to renew, by standby and handle, and when the next
// call is due, or 0. The cache may be stale: a lease whose volume it lacks keeps its fence and expires.
func (s *leases) reconcile(ctx context.Context) (due map[string]map[string]lease, next time.Duration) {
	volumes := s.node.replicated()
	defer s.lock()()
	var fenceable []localVolume
	for _, v := range volumes {
		r := s.node.records.get(v.Handle)
		if !r.active(v) {
			continue
		}
		if l := s.byHandle[v.Handle]; l != nil && l.endedBy(v) {
			l.ended = true
		}
		isNewTerm := v.armed() && v.Term > r.Asked
		if !isNewTerm {
			continue
		}
		next = renewInterval
		err := s.checkFences(ctx, v.Handle)
		s.setLeaseError(v.uid(), err)
		if err == nil {
			fenceable = append(fenceable, v)
		}
	}
	beginErr := s.beginTerms(fenceable)
	enforceErr := s.enforce(ctx, func(l *lease) bool { return l.ended || !l.installed })
	err := errors.Join(beginErr, enforceErr)
	if err != nil && ctx.Err() == nil {
		s.node.cfg.Logger.Warn("updating the network fences of pods failed", "node", s.node.cfg.Host, "error", err)
		next = renewRetry
	}
	due = s.byStandby(volumes)
	if len(due) > 0 && next == 0 {
		next = renewInterval
	}
	return due, next
}

// checkFences returns why some pods of a volume cannot be fenced.
func (s *leases) checkFences(ctx context.Context, handle string) (err error) {
	for _, pod := range s.pods(handle) {
		err = errors.Join(err, s.node.cfg.Fence.Check(ctx, pod))
	}
	return err
}

// byStandby returns copies of the volumes' current leases, by standby and handle.
func (s *leases) byStandby(volumes []localVolume) map[string]map[string]lease {
	current := map[string]map[string]lease{}
	for _, v := range volumes {
		l := s.byHandle[v.Handle]
		if l == nil || l.ended || l.uid != v.uid() {
			continue
		}
		if current[v.Standby] == nil {
			current[v.Standby] = map[string]lease{}
		}
		current[v.Standby][v.Handle] = *l
	}
	return current
}

func (s *leases) setLeaseError(uid string, err error) {
	s.node.states.update(uid, func(state *volumeState) { state.leaseError = status.Convert(err).Message() })
}

// beginTerms enters new terms. The primary grants itself the first lease, which is safe because the standby fences a
// term only after a request, and then waits for a full lease.
func (s *leases) beginTerms(volumes []localVolume) error {
	if len(volumes) == 0 {
		return nil
	}
	err := s.node.records.update(func(all map[string]Record) error {
		for _, v := range volumes {
			r := all[v.Handle]
			if !r.active(v) {
				return failedPrecondition("PersistentVolume %s has left this node", v.pv.Name)
			}
			r.Asked = v.Term
			r.Fenced = true
			all[v.Handle] = r
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, v := range volumes {
		s.byHandle[v.Handle] = &lease{
			name:  v.pv.Name,
			uid:   v.uid(),
			epoch: v.Epoch,
			term:  v.Term,
			until: time.Now().Add(localvolume.LeaseDuration),
		}
	}
	return nil
}

// renewAll calls the standbys concurrently, and reports whether all leases were renewed.
func (s *leases) renewAll(ctx context.Context, due map[string]map[string]lease) bool {
	var wg sync.WaitGroup
	var failed atomic.Bool
	for standby, held := range due {
		wg.Go(func() {
			renewed := s.renew(ctx, standby, held)
			if !renewed {
				failed.Store(true)
			}
		})
	}
	wg.Wait()
	return !failed.Load()
}

// renew requests leases from one standby, and disarms those that are about to expire. It reports whether all
// were granted.
func (s *leases) renew(ctx context.Context, standby string, pending map[string]lease) bool {
	var requested []string
	request := &volumev1.RenewRequest{}
	for handle, l := range pending {
		if l.installed {
			requested = append(requested, handle)
			request.Volumes = append(request.Volumes, l.ref())
		}
	}
	// The clock is read before the request, so the lease ends here no later than the standby expects.
	until := time.Now().Add(localvolume.LeaseDuration)
	granted, cause := s.requestLeases(ctx, standby, request)

	unlock := s.lock()
	for i, handle := range requested {
		if i >= len(granted) || !granted[i] {
			continue
		}
		l := s.byHandle[handle]
		if l != nil && l.term == pending[handle].term {
			l.until = until
			delete(pending, handle)
		}
	}
	// A failure clears installed, which the next call of reconcile reports.
	err := s.enforce(ctx, func(l *lease) bool { return l.until.Equal(until) })
	unlock()

	expiring := map[string]lease{}
	for handle, l := range pending {
		if time.Until(l.until) <= disarmMargin+s.node.callTimeout() {
			expiring[handle] = l
		}
	}
	s.disarmAll(ctx, expiring, cause)
	return err == nil && len(pending) == 0
}

// requestLeases returns which leases were granted, and why any others were not.
func (s *leases) requestLeases(ctx context.Context, standby string, request *volumev1.RenewRequest) (granted []bool, cause string) {
	if len(request.GetVolumes()) == 0 {
		return nil, "the pods' network fence could not be installed"
	}
	ctx, cancel := context.WithTimeout(ctx, s.node.callTimeout())
	defer cancel()
	peer, err := s.node.cfg.Peer(standby)
	if err != nil {
		return nil, err.Error()
	}
	start := time.Now()
	response, err := peer.Renew(ctx, request)
	if err != nil {
		return nil, fmt.Sprintf("node %s did not respond: %s", standby, status.Convert(err).Message())
	}
	s.node.renewals.Observe(time.Since(start))
	return response.GetGranted(), fmt.Sprintf("node %s did not renew the lease", standby)
}

// pods returns the pods that use a volume, or are about to.
func (s *leases) pods(handle string) []string {
	pods := s.node.cfg.Mounts.Users(handle)
	pod := s.admitted[handle]
	if pod != "" && !slices.Contains(pods, pod) {
		return append(slices.Clone(pods), pod)
	}
	return pods
}
