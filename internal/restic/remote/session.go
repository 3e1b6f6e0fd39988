package remote

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/gctuner"
	"github.com/musterhq/muster/internal/restic"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// Session is a node's end of a stream. Finish advances from the current volume to the next.
type Session struct {
	stream   volumev1.NodeBackupService_TransferServer
	progress atomic.Pointer[restic.Progress]

	sendMu sync.Mutex
	volume uint32

	mu      sync.Mutex
	lastID  uint64
	waiting map[uint64]*call
}

// call collects the reply to an operation.
type call struct {
	data []byte
	done chan error
}

// Run calls work with the first request of a stream. It must be the last call of the stream's handler.
func Run(stream volumev1.NodeBackupService_TransferServer, work func(context.Context, *Session, *volumev1.TransferRequest) error) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	defer gctuner.Transfer()()
	s := &Session{stream: stream, waiting: map[uint64]*call{}}
	s.Report(restic.Progress{})
	ctx, cancel := context.WithCancelCause(stream.Context())
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer cancel(nil)
	go func() { cancel(s.receive()) }() // Only the handler's return can interrupt Recv.
	reporting.Go(func() { s.report(ctx) })
	return work(ctx, s, first)
}

func (s *Session) receive() error {
	for {
		m, err := s.stream.Recv()
		if err != nil {
			return err
		}
		s.deliver(m.GetReply())
	}
}

func (s *Session) deliver(reply *volumev1.TransferReply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.waiting[reply.GetId()]
	switch {
	case c == nil:
		return
	case reply.GetNotFound():
		c.done <- fs.ErrNotExist
	case reply.GetError() != "":
		c.done <- errors.New(reply.GetError())
	case reply.GetLength() < 0 || reply.GetLength() > restic.MaxFileSize:
		c.done <- errors.New("the server's reply is too large")
	default:
		if c.data == nil {
			c.data = make([]byte, 0, reply.GetLength())
		}
		c.data = append(c.data, reply.GetData()...)
		if int64(len(c.data)) < reply.GetLength() {
			return
		}
		c.done <- nil
	}
	delete(s.waiting, reply.GetId())
}

// Report sets the progress of the current volume. It does not block.
func (s *Session) Report(p restic.Progress) { s.progress.Store(&p) }

func (s *Session) progressMessage() *volumev1.TransferProgress {
	p := s.progress.Load()
	return &volumev1.TransferProgress{Files: p.Files, Bytes: p.Bytes, Added: p.Added}
}

func (s *Session) report(ctx context.Context) {
	for ticks := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		s.sendMu.Lock()
		// Recv returns the reason for a failure.
		_ = s.stream.Send(&volumev1.TransferResponse{Volume: s.volume, Message: &volumev1.TransferResponse_Progress{Progress: s.progressMessage()}})
		s.sendMu.Unlock()
	}
}

// Finish sends the result of the current volume.
func (s *Session) Finish(tree restic.ID, failure error) error { return s.finish(tree, false, failure) }

// FinishUnpaused is Finish for a tree that does not show one instant.
func (s *Session) FinishUnpaused(tree restic.ID, failure error) error {
	return s.finish(tree, true, failure)
}

func (s *Session) finish(tree restic.ID, unpaused bool, failure error) error {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	result := &volumev1.TransferResult{Tree: tree[:], Total: s.progressMessage(), NoData: errors.Is(failure, ErrNoData), Unpaused: unpaused}
	if failure != nil {
		result.Error = printable(failure.Error())
	}
	m := &volumev1.TransferResponse{Volume: s.volume, Message: &volumev1.TransferResponse_Result{Result: result}}
	s.volume++
	s.Report(restic.Progress{})
	return s.stream.Send(m)
}

// Backend returns the repository of the volume at a position in the first request. That must be the current volume, or
// a later one if the request permits thin captures.
func (s *Session) Backend(position int) restic.Backend { return backend{s, uint32(position)} }

type backend struct {
	*Session
	position uint32
}

func (s backend) call(ctx context.Context, op *volumev1.TransferOperation, data []byte) ([]byte, error) {
	c := &call{done: make(chan error, 1)}
	s.mu.Lock()
	s.lastID++
	op.Id, s.waiting[s.lastID] = s.lastID, c
	s.mu.Unlock()
	if err := s.send(op, data); err != nil {
		return nil, err
	}
	select {
	case err := <-c.done:
		return c.data, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (s backend) send(op *volumev1.TransferOperation, data []byte) error {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	for {
		n := min(len(data), partSize)
		op.Data, data = data[:n], data[n:]
		err := s.stream.Send(&volumev1.TransferResponse{Volume: s.position, Message: &volumev1.TransferResponse_Operation{Operation: op}})
		if err != nil || len(data) == 0 {
			return err
		}
		op = &volumev1.TransferOperation{Id: op.GetId()}
	}
}

// Save implements restic.Backend.
func (s backend) Save(ctx context.Context, name string, data []byte) error {
	_, err := s.call(ctx, &volumev1.TransferOperation{Verb: volumev1.TransferVerb_TRANSFER_VERB_SAVE, Name: name, Length: int64(len(data))}, data)
	return err
}

// Load implements restic.Backend.
func (s backend) Load(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return s.call(ctx, &volumev1.TransferOperation{Verb: volumev1.TransferVerb_TRANSFER_VERB_LOAD, Name: name, Offset: offset, Length: length}, nil)
}

// List implements restic.Backend.
func (s backend) List(ctx context.Context, dir string) (files []restic.File, err error) {
	text, err := s.call(ctx, &volumev1.TransferOperation{Verb: volumev1.TransferVerb_TRANSFER_VERB_LIST, Name: dir}, nil)
	if err == nil {
		err = json.Unmarshal(text, &files)
	}
	return files, err
}

// Remove implements restic.Backend. The protocol has no such operation.
func (backend) Remove(context.Context, string) error { return errForbidden }
