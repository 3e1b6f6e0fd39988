package replica

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
)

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
			err := s.disarm(ctx, handle, l, cause)
			if err != nil && ctx.Err() == nil && time.Until(l.until) > 0 {
				s.node.cfg.Logger.Warn("renewing and disarming a volume's lease failed; its pods lose their network when the lease expires",
					"volume", l.name, "error", err)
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
		return failedPrecondition("PersistentVolume %s is on node %s", v.pv.Name, v.primary)
	}
	if v.armed() && v.Term <= held.term {
		if s.node.groupLost(v) {
			return nil // The fence lets the standby take over, even if the pods hang on the disk.
		}
		if err := s.node.writeDisarmed(call, v); err != nil {
			return err
		}
		s.node.warn(v, "FailoverDisarmed", "Automatic failover is suspended, because %s", cause)
	}
	defer s.lock()()
	l := s.byHandle[handle]
	if l == nil || l.term != held.term {
		return nil
	}
	l.ended = true
	return s.enforce(ctx, func(other *lease) bool { return other == l })
}

// writeDisarmed forbids automatic failover in the volume's term, provided that the PersistentVolume has not changed.
func (n *Node) writeDisarmed(ctx context.Context, v localVolume) error {
	term := strconv.FormatInt(v.Term, 10)
	return n.cfg.API.Annotate(ctx, v.pv, map[string]string{localvolume.AnnotationDisarmed: term})
}
