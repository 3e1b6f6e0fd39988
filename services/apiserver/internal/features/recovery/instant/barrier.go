package instant

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	// openTimeout limits the connection to the agents.
	openTimeout = 10 * time.Second
	// copyTimeout limits a step that reads the volumes.
	copyTimeout = time.Hour
	// freezeTimeout is how long paused pods wait for the other nodes. It leaves half of the limit of a pause for the network.
	freezeTimeout = time.Second
	// After a preparation that takes longer than staleAfter, the faster nodes have new changes to copy.
	staleAfter      = 500 * time.Millisecond
	maxPreparations = 3
	// maxRounds bounds the pauses that a barrier requests.
	maxRounds = 2
)

// barrier steps the captures of several nodes together.
type barrier struct {
	id      string
	members []*member
	replies chan reply
	readers sync.WaitGroup
}

// member is a node's call of Synchronize.
type member struct {
	node   string
	stream volumev1.SnapshotService_SynchronizeClient
	cancel context.CancelFunc
	// owed counts the requests without a response.
	owed  int
	ended bool
}

// reply is a response, or the end of a stream.
type reply struct {
	from      *member
	ok, ended bool
}

// open returns a barrier that all nodes know. The caller must call lead.
func (c Coordinator) open(ctx context.Context, nodes []*corev1.Node) (*barrier, error) {
	b := &barrier{id: rand.Text(), replies: make(chan reply)}
	var err error
	for _, node := range nodes {
		if err = b.add(ctx, c.Agents, node); err != nil {
			err = fmt.Errorf("node %s: %w", node.Name, err)
			break
		}
	}
	if err == nil {
		b.send(&volumev1.SynchronizeRequest{Barrier: b.id})
		err = b.await(openTimeout)
	}
	if err != nil {
		for i := range b.members {
			b.hangUp(i)
		}
		b.close()
		return nil, err
	}
	return b, nil
}

func (b *barrier) add(ctx context.Context, agents Agents, node *corev1.Node) error {
	conn, err := agents.ConnectNode(node)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer time.AfterFunc(openTimeout, cancel).Stop()
	stream, err := volumev1.NewSnapshotServiceClient(conn).Synchronize(ctx)
	if err != nil {
		cancel()
		return errors.Join(err, conn.Close())
	}
	m := &member{node: node.Name, stream: stream, cancel: cancel}
	b.members = append(b.members, m)
	b.readers.Go(func() {
		defer conn.Close()
		for ended := false; !ended; {
			response, err := stream.Recv()
			ended = err != nil
			b.replies <- reply{from: m, ok: response.GetOk(), ended: ended}
		}
	})
	return nil
}

// name returns the ID that the captures need, or "" for a nil barrier.
func (b *barrier) name() string {
	if b == nil {
		return ""
	}
	return b.id
}

// hangUp ends a node's call, whose capture may never have reached the node. It may be called concurrently, and on a nil barrier.
func (b *barrier) hangUp(node int) {
	if b != nil {
		b.members[node].cancel()
	}
}

// lead returns when all nodes have captured their volumes, or failed. An error says why the captures may show different instants.
func (b *barrier) lead() (err error) {
	defer b.close()
	if len(b.members) < 2 {
		return nil
	}
	for range maxRounds {
		if err := b.prepare(); err != nil {
			return err
		}
		// Between these two steps, every node's copies equal its volumes.
		unfrozen := b.step(volumev1.BarrierStep_BARRIER_STEP_FREEZE, freezeTimeout)
		changed := b.step(volumev1.BarrierStep_BARRIER_STEP_THAW, copyTimeout)
		if err = cmp.Or(unfrozen, changed); err == nil {
			break
		}
	}
	return err
}

func (b *barrier) prepare() error {
	for count := 1; ; count++ {
		begin := time.Now()
		err := b.step(volumev1.BarrierStep_BARRIER_STEP_PREPARE, copyTimeout)
		if err != nil || time.Since(begin) < staleAfter || count == maxPreparations {
			return err
		}
	}
}

func (b *barrier) step(step volumev1.BarrierStep, timeout time.Duration) error {
	b.send(&volumev1.SynchronizeRequest{Step: step})
	if err := b.await(timeout); err != nil {
		return fmt.Errorf("%v: %w", step, err)
	}
	return nil
}

func (b *barrier) send(request *volumev1.SynchronizeRequest) {
	for _, m := range b.members {
		m.owed++
		_ = m.stream.Send(request) // The reader reports the end of the stream.
	}
}

// await waits for all outstanding responses, unless a node has left.
func (b *barrier) await(timeout time.Duration) (failure error) {
	for expired := time.After(timeout); ; {
		if i := slices.IndexFunc(b.members, func(m *member) bool { return m.ended }); i >= 0 {
			return fmt.Errorf("the capture on node %s has ended", b.members[i].node)
		}
		late := slices.IndexFunc(b.members, func(m *member) bool { return m.owed > 0 })
		if late < 0 {
			return failure
		}
		select {
		case r := <-b.replies:
			r.from.owed--
			r.from.ended = r.ended
			if !r.ok {
				failure = fmt.Errorf("the volumes of node %s change too fast", r.from.node)
			}
		case <-expired:
			return fmt.Errorf("node %s has not responded for %v", b.members[late].node, timeout)
		}
	}
}

// close lets the captures finish alone, and waits for them.
func (b *barrier) close() {
	for _, m := range b.members {
		_ = m.stream.CloseSend() // It cannot fail.
	}
	for slices.ContainsFunc(b.members, func(m *member) bool { return !m.ended }) {
		r := <-b.replies
		r.from.ended = r.ended
	}
	b.readers.Wait()
}
