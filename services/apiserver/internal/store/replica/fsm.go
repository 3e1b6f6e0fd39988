package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/internal/process/failpoint"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/snapshotstore"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// fsm implements raft.FSM on the state store. Raft calls it from one goroutine.
type fsm struct {
	store           *state.Store
	fail            func(error)              // called once, when an entry cannot be applied
	onConfiguration func(raft.Configuration) // called when the members change
	// onLevel is called before anything is stored at a higher feature level.
	onLevel func(level uint32, version string) error
	logs    fsmLog
	err     error // set once the FSM has halted

	attachment atomic.Pointer[Attachment] // nil without one

	mu         sync.Mutex
	applied    uint64
	changed    chan struct{}
	restoreErr error // why a snapshot could not be restored
}

// fsmLog is what the FSM needs from the log.
type fsmLog interface {
	// WaitDurable waits until the log is on the local disk up to index.
	WaitDurable(index uint64) error
	// LoadData reads the data of a large entry, which the log returns without it.
	LoadData(log *raft.Log) error
}

func newFSM(store *state.Store, fail func(error), moved func(raft.Configuration), raised func(uint32, string) error, logs fsmLog) *fsm {
	return &fsm{store: store, fail: fail, onConfiguration: moved, onLevel: raised, logs: logs, changed: make(chan struct{})}
}

// Apply applies one entry.
func (m *fsm) Apply(log *raft.Log) any { return m.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch applies entries and returns results or an error for each command. After an entry fails, nothing
// more is applied, because the state would diverge from the other members'.
func (m *fsm) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	if m.err == nil {
		m.err = m.logs.WaitDurable(logs[len(logs)-1].Index) // the writer has already reported the failure
	}
	for i, log := range logs {
		if m.err == nil && log.Type == raft.LogCommand {
			responses[i] = m.command(log)
		}
		if m.err != nil {
			responses[i] = m.err
			continue
		}
		if log.Type == raft.LogConfiguration {
			m.onConfiguration(raft.DecodeConfiguration(log.Data))
		}
	}
	if m.err == nil {
		m.advance(logs[len(logs)-1].Index)
	}
	return responses
}

func (m *fsm) command(log *raft.Log) (response any) {
	defer func() {
		if p := recover(); p != nil {
			m.halt(fmt.Errorf("apply log entry %d: panic: %v", log.Index, p))
			response = m.err
		}
	}()
	if err := m.logs.LoadData(log); err != nil {
		m.halt(err)
		return m.err
	}
	if raise, ok := datadir.RaiseOf(log.Data); ok {
		return m.raise(log.Index, raise)
	}
	// The command aliases the log entry, and the store retains none of it.
	command := storev1.CommandFromVTPool()
	defer recycle(command)
	if err := command.UnmarshalVTUnsafe(log.Data); err != nil {
		m.halt(fmt.Errorf("%w: apply log entry %d: %w", ErrDamaged, log.Index, err))
		return m.err
	}
	if !command.Understood() {
		m.halt(&state.NewerError{What: fmt.Sprintf("log entry %d", log.Index)})
		return m.err
	}
	failpoint.Hit("replica/apply/begin")
	results := m.store.Apply(log.Index, command)
	failpoint.Hit("replica/apply/published")
	return results
}

// recycle returns a command to its pool. The pool keeps the capacity of slices, so each operation that later
// commands do not overwrite would keep a whole log entry in memory.
func recycle(command *storev1.Command) {
	for _, tx := range command.GetTransactions() {
		tx.Id = nil
		for _, op := range tx.GetOperations() {
			op.Value = nil
			clear(op.Index)
		}
	}
	command.ReturnToVTPool()
}

// raise applies an entry that raises the feature level.
func (m *fsm) raise(index uint64, data []byte) any {
	to := &storev1.Raise{}
	err := proto.Unmarshal(data, to)
	if err == nil && to.GetLevel() <= m.store.Supports() {
		err = m.onLevel(to.GetLevel(), to.GetVersion())
	}
	if err == nil {
		err = m.store.Raise(index, to)
	}
	if err != nil {
		m.halt(fmt.Errorf("raise feature level: %w", err))
		return m.err
	}
	return []*storev1.Result{}
}

func (m *fsm) halt(err error) {
	m.err = err
	m.fail(err)
}

// Snapshot captures the current state. It is persisted while entries continue to be applied.
func (m *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if m.err != nil {
		return nil, m.err
	}
	taken := snapshotstore.Snapshot{Image: m.store.Image()}
	failpoint.Hit("replica/snapshot/taken")
	if a := m.attachment.Load(); a != nil {
		return syncedSnapshot{taken, *a}, nil
	}
	return taken, nil
}

// Restore replaces the state with a snapshot, after reading and verifying all of it.
func (m *fsm) Restore(from io.ReadCloser) error {
	defer from.Close()
	failpoint.Hit("replica/restore/begin")
	if err := m.restore(from); err != nil {
		if newer := (*state.NewerError)(nil); errors.As(err, &newer) {
			m.fail(err) // otherwise the leader would resend it forever
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.restoreErr = err
		return err
	}
	m.advance(m.store.View().Index())
	failpoint.Hit("replica/restore/done")
	return nil
}

func (m *fsm) restore(from io.Reader) error {
	if err := snapshotstore.Restore(m.store, from); err != nil {
		return err
	}
	view := m.store.View()
	if err := m.onLevel(view.Level(), view.LevelVersion()); err != nil {
		m.fail(err)
		return err
	}
	return nil
}

func (m *fsm) restoreError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.restoreErr
}

func (m *fsm) advance(to uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if to > m.applied {
		m.applied = to
		close(m.changed)
		m.changed = make(chan struct{})
	}
}

// wait returns once the entry at index, a command or a configuration, has been
// applied.
func (m *fsm) wait(ctx context.Context, index uint64) error {
	for {
		m.mu.Lock()
		applied, changed := m.applied, m.changed
		m.mu.Unlock()
		if applied >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for log entry %d, at %d: %w", index, applied, context.Cause(ctx))
		}
	}
}
