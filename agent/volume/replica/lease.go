package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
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
	return min(max(n.reads.Timeout(minCallTimeout), n.renewals.Timeout(minCallTimeout)), maxCallTimeout)
}

func (v placed) armed() bool {
	return v.Armed && v.Standby != "" && v.pv.Annotations[localvolume.AnnotationDisarmed] != strconv.FormatInt(v.Term, 10)
}

// lease is the state of a volume whose record is Fenced.
type lease struct {
	name, uid   string
	epoch, term int64
	// until is when the pods lose their network. It is zero if only the kernel knows, as after a restart.
	until time.Time
	// installed is true if all pods have their fence, and over if the term can no longer lead to a promotion.
	installed, over bool
}

func (l *lease) ref() *volumev1.ReplicaVolume {
	return &volumev1.ReplicaVolume{Name: l.name, Uid: l.uid, Epoch: l.epoch, Term: l.term}
}

// leases is the primary's side of the lease protocol.
type leases struct {
	node *Node
	wake signal
	// busy is held while the fields below or the fences change. It is never held during an RPC.
	// It is a channel so that virtual time advances while a goroutine waits for it.
	busy     chan struct{}
	byHandle map[string]*lease
	// admitted is the pod that last passed a volume's gate, which may not be one of its users yet.
	admitted map[string]string
}

func (s *leases) lock() (unlock func()) {
	s.busy <- struct{}{}
	return func() { <-s.busy }
}

func (s *leases) load(n *Node) {
	*s = leases{node: n, wake: make(signal, 1), busy: make(chan struct{}, 1), byHandle: map[string]*lease{}, admitted: map[string]string{}}
	for handle, r := range n.records.all() {
		if r.Fenced {
			s.byHandle[handle] = &lease{name: r.Name, uid: r.UID, epoch: r.Live.Epoch, term: r.Asked}
		}
	}
}

func (s *leases) run(ctx context.Context) error {
	for {
		start := time.Now()
		due, delay := s.review(ctx)
		var wg sync.WaitGroup
		failed := make(signal, 1)
		for standby, held := range due {
			wg.Go(func() {
				if !s.renew(ctx, standby, held) {
					failed.raise()
				}
			})
		}
		wg.Wait()
		if len(failed) > 0 {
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

// review follows the cached placements. It returns the leases to renew, by standby and handle, and when the next
// review is due, or 0. The cache may be stale: a lease whose volume it lacks keeps its fence and expires.
func (s *leases) review(ctx context.Context) (due map[string]map[string]lease, next time.Duration) {
	volumes := s.node.replicated()
	defer s.lock()()
	due = map[string]map[string]lease{}
	var begun []placed
	for _, v := range volumes {
		r, l := s.node.records.get(v.Handle), s.byHandle[v.Handle]
		if !r.active(v) {
			continue
		}
		if l != nil && l.epoch == v.Epoch && (v.Term > l.term || v.Term == l.term && !v.armed()) {
			l.over = true
		}
		if v.armed() && v.Term > r.Asked {
			next = renewInterval
			var err error
			for _, pod := range s.pods(v.Handle) {
				err = errors.Join(err, s.node.cfg.Fence.Check(ctx, pod))
			}
			if s.noteFailure(v.uid(), err); err == nil {
				begun = append(begun, v)
			}
		}
	}
	if err := errors.Join(s.begin(begun), s.enforce(ctx, func(l *lease) bool { return l.over || !l.installed })); err != nil && ctx.Err() == nil {
		s.node.cfg.Logger.Warn("updating the network fences of pods failed", "node", s.node.cfg.Host, "error", err)
		next = renewRetry
	}
	for _, v := range volumes {
		if l := s.byHandle[v.Handle]; l != nil && !l.over && l.uid == v.uid() {
			if due[v.Standby] == nil {
				due[v.Standby] = map[string]lease{}
			}
			if due[v.Standby][v.Handle] = *l; next == 0 {
				next = renewInterval
			}
		}
	}
	return due, next
}

func (s *leases) noteFailure(uid string, err error) {
	s.node.note(uid, func(seen *note) { seen.leaseFailure = status.Convert(err).Message() })
}

// begin enters new terms. The primary grants itself the first lease, which is safe because the standby fences a
// term only after a request, and then waits for a full lease.
func (s *leases) begin(volumes []placed) error {
	if len(volumes) == 0 {
		return nil
	}
	err := s.node.records.update(func(all map[string]Record) error {
		for _, v := range volumes {
			r := all[v.Handle]
			if !r.active(v) {
				return refusal("PersistentVolume %s has left this node", v.pv.Name)
			}
			r.Asked, r.Fenced = v.Term, true
			all[v.Handle] = r
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, v := range volumes {
		s.byHandle[v.Handle] = &lease{name: v.pv.Name, uid: v.uid(), epoch: v.Epoch, term: v.Term, until: time.Now().Add(localvolume.LeaseDuration)}
	}
	return nil
}

// renew requests leases from one standby, and disarms those that are about to expire. It reports whether all
// were granted.
func (s *leases) renew(ctx context.Context, standby string, held map[string]lease) bool {
	asked, request := []string{}, &volumev1.RenewRequest{}
	for handle, l := range held {
		if l.installed {
			asked, request.Volumes = append(asked, handle), append(request.Volumes, l.ref())
		}
	}
	until := time.Now().Add(localvolume.LeaseDuration)
	granted, cause := s.ask(ctx, standby, request)
	unlock := s.lock()
	for i, handle := range asked[:min(len(asked), len(granted))] {
		if l := s.byHandle[handle]; granted[i] && l != nil && l.term == held[handle].term {
			l.until = until
			delete(held, handle)
		}
	}
	// A failure clears installed, which the next review reports.
	err := s.enforce(ctx, func(l *lease) bool { return l.until.Equal(until) })
	unlock()
	all := len(held) == 0
	maps.DeleteFunc(held, func(_ string, l lease) bool { return time.Until(l.until) > disarmMargin+s.node.callTimeout() })
	s.disarmAll(ctx, held, cause)
	return err == nil && all
}

// ask returns which leases were granted, and why any others were not.
func (s *leases) ask(ctx context.Context, standby string, request *volumev1.RenewRequest) (granted []bool, cause string) {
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

// Disarm ends all leases after Run has returned, so that the pods keep their network without an agent.
// keepRunning is called only if there are leases, and reports whether the pods outlive the agent.
func (n *Node) Disarm(ctx context.Context, keepRunning func(context.Context) bool) {
	held := map[string]lease{}
	unlock := n.leases.lock()
	for handle, l := range n.leases.byHandle {
		held[handle] = *l
	}
	unlock()
	if len(held) > 0 && keepRunning(ctx) {
		n.leases.disarmAll(ctx, held, fmt.Sprintf("the agent of node %s has stopped", n.cfg.Host))
	}
}

func (s *leases) disarmAll(ctx context.Context, held map[string]lease, cause string) {
	var wg sync.WaitGroup
	for handle, l := range held {
		wg.Go(func() {
			if err := s.disarm(ctx, handle, l, cause); err != nil && ctx.Err() == nil && time.Until(l.until) > 0 {
				s.node.cfg.Logger.Warn("renewing and disarming a volume's lease failed; its pods lose their network when the lease expires", "volume", l.name, "error", err)
			}
		})
	}
	wg.Wait()
}

// disarm forbids promotion in a lease's term, and then lifts the fence. The write and a promotion are conditional
// on the same resource version, so only one of them succeeds.
func (s *leases) disarm(ctx context.Context, handle string, held lease, cause string) error {
	call, cancel := context.WithTimeout(ctx, s.node.callTimeout())
	defer cancel()
	v, err := s.node.read(call, held.ref())
	if err != nil {
		return err
	}
	if v.primary != s.node.cfg.Host {
		return refusal("PersistentVolume %s is on node %s", v.pv.Name, v.primary)
	}
	if v.armed() && v.Term <= held.term {
		if s.node.groupLost(v) {
			return nil // The fence lets the standby take over, even if the pods hang on the disk.
		}
		if err := s.node.cfg.API.Annotate(call, v.pv, map[string]string{localvolume.AnnotationDisarmed: strconv.FormatInt(v.Term, 10)}); err != nil {
			return err
		}
		s.node.warn(v, "FailoverDisarmed", "Automatic failover is suspended, because %s", cause)
	}
	defer s.lock()()
	l := s.byHandle[handle]
	if l == nil || l.term != held.term {
		return nil
	}
	l.over = true
	return s.enforce(ctx, func(other *lease) bool { return other == l })
}

// pods returns the pods that use a volume, or are about to.
func (s *leases) pods(handle string) []string {
	pods := s.node.cfg.Mounts.Users(handle)
	if pod := s.admitted[handle]; pod != "" && !slices.Contains(pods, pod) {
		return append(slices.Clone(pods), pod)
	}
	return pods
}
