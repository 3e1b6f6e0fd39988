package remote

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/process/gctuner"
	"github.com/musterhq/muster/internal/restic"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	// partSize is the number of bytes of a file in one message.
	partSize = 255 << 10
	// silenceLimit is how long a server waits for a message. An agent sends one every second.
	silenceLimit = time.Minute
	// minWeight is the memory that an operation counts as at least, which limits a node to 16 operations.
	minWeight = restic.MaxFileSize / 16
	// A node may list or save spareFiles times, and save one more file for each minAverageFile bytes. The server holds the
	// names of a repository's files in memory. An agent lists up to four times, and all but the last packs of each upload have at least 512 KiB.
	spareFiles, minAverageFile = 64, 256 << 10
)

var (
	errSilent    = fmt.Errorf("the node's agent has not responded for %v", silenceLimit)
	errProtocol  = errors.New("the node's agent sent an invalid message")
	errManyFiles = budget.Exceeded("the node's agent exceeds the limit of %d listings and small files: check the node", spareFiles)
	errForbidden = errors.New("a node may not perform this operation")
)

// transfer is the server's state for one volume.
type transfer struct {
	backend  restic.Backend
	writable bool
	progress func(restic.Progress)
	// finish is called exactly once.
	finish func(tree restic.ID, unpaused bool, err error)
	// unpaused is the field of the node's result.
	unpaused bool

	// files counts the listings and saved files, and saved their bytes.
	files, saved int64

	mu sync.Mutex
	// failure is the first error of the backend, of which the node knows only the text.
	failure error
}

func (t *transfer) end(tree restic.ID, err error) {
	t.mu.Lock()
	if err != nil && t.failure != nil {
		err = t.failure
	}
	t.mu.Unlock()
	t.finish(tree, t.unpaused, err)
}

// admit counts an operation, and returns the memory that it may take.
func (t *transfer) admit(op *volumev1.TransferOperation) (weight int64, err error) {
	weight = max(op.GetLength(), minWeight)
	switch op.GetVerb() {
	case volumev1.TransferVerb_TRANSFER_VERB_LIST:
		weight = restic.MaxFileSize
		t.files++
	case volumev1.TransferVerb_TRANSFER_VERB_SAVE:
		// An index file is loaded without a length, and must fit the smallest weight.
		if (path.Dir(op.GetName()) == "index" && weight > minWeight) || int64(len(op.GetData())) > op.GetLength() {
			return 0, errProtocol
		}
		t.files++
		t.saved += op.GetLength()
	}
	if t.files > spareFiles+t.saved/minAverageFile {
		return 0, errManyFiles
	}
	return weight, nil
}

// operator performs a node's operations.
type operator struct {
	stream  volumev1.NodeBackupService_TransferClient
	cancel  context.CancelCauseFunc
	memory  *semaphore.Weighted
	running sync.WaitGroup
	sendMu  sync.Mutex
}

// serve runs a stream, and finishes every transfer.
func serve(ctx context.Context, conn grpc.ClientConnInterface, first *volumev1.TransferRequest, transfers []*transfer) {
	defer gctuner.Transfer()()
	ctx, cancel := context.WithCancelCause(ctx)
	o := &operator{cancel: cancel, memory: semaphore.NewWeighted(restic.MaxFileSize)}
	defer o.running.Wait()
	defer cancel(nil)
	silent := time.AfterFunc(silenceLimit, func() { cancel(errSilent) })
	var err error
	if o.stream, err = volumev1.NewNodeBackupServiceClient(conn).Transfer(ctx); err == nil {
		o.send(first)
	} else {
		err = streamError(err)
	}
	silent.Stop()
	for i, t := range transfers {
		var result *volumev1.TransferResult
		if err == nil {
			result, err = o.run(ctx, uint32(i), transfers)
		}
		switch {
		case err != nil && ctx.Err() != nil:
			t.end(restic.ID{}, context.Cause(ctx))
		case err != nil:
			t.end(restic.ID{}, err)
		case result.GetNoData():
			t.end(restic.ID{}, ErrNoData)
		case result.GetError() != "":
			t.end(restic.ID{}, errors.New(printable(result.GetError())))
		case len(result.GetTree()) != len(restic.ID{}):
			t.end(restic.ID{}, errProtocol)
		default:
			t.progress(progressOf(result.GetTotal()))
			t.unpaused = result.GetUnpaused()
			t.end(restic.ID(result.GetTree()), nil)
		}
	}
}

func progressOf(p *volumev1.TransferProgress) restic.Progress {
	return restic.Progress{Files: p.GetFiles(), Bytes: p.GetBytes(), Added: p.GetAdded()}
}

func (o *operator) send(m *volumev1.TransferRequest) {
	o.sendMu.Lock()
	defer o.sendMu.Unlock()
	_ = o.stream.Send(m) // Recv returns the reason for a failure.
}

func (o *operator) receive() (*volumev1.TransferResponse, error) {
	defer time.AfterFunc(silenceLimit, func() { o.cancel(errSilent) }).Stop()
	m, err := o.stream.Recv()
	if errors.Is(err, io.EOF) {
		return nil, errProtocol
	} else if err != nil {
		return nil, streamError(err)
	}
	return m, nil
}

// run handles the messages about one volume, until its result. A thin capture also sends operations for the later volumes.
func (o *operator) run(ctx context.Context, volume uint32, transfers []*transfer) (*volumev1.TransferResult, error) {
	for {
		m, err := o.receive()
		named := m.GetVolume()
		isAhead := m.GetOperation() != nil && named > volume && named < uint32(len(transfers))
		switch {
		case err != nil:
			return nil, err
		case named != volume && !isAhead:
			return nil, errProtocol
		case m.GetResult() != nil:
			return m.GetResult(), nil
		case m.GetProgress() != nil:
			transfers[volume].progress(progressOf(m.GetProgress()))
		case m.GetOperation() != nil:
			if err := o.start(ctx, named, transfers[named], m.GetOperation()); err != nil {
				return nil, err
			}
		}
	}
}

// start receives the rest of an operation, and performs it in the background.
func (o *operator) start(ctx context.Context, volume uint32, t *transfer, op *volumev1.TransferOperation) error {
	if op.GetOffset() < 0 || op.GetLength() < 0 || op.GetLength() > restic.MaxFileSize {
		return errProtocol
	}
	weight, err := t.admit(op)
	if err != nil {
		return err
	}
	if err := o.memory.Acquire(ctx, weight); err != nil {
		return err
	}
	if op.GetVerb() == volumev1.TransferVerb_TRANSFER_VERB_SAVE {
		op.Data = append(make([]byte, 0, op.GetLength()), op.GetData()...)
		for int64(len(op.Data)) < op.GetLength() {
			m, err := o.receive()
			if err != nil {
				return err
			}
			if m.GetVolume() != volume || len(m.GetOperation().GetData()) == 0 {
				return errProtocol
			}
			op.Data = append(op.Data, m.GetOperation().GetData()...)
		}
	}
	o.running.Go(func() {
		defer o.memory.Release(weight)
		data, err := t.perform(ctx, op)
		reply := &volumev1.TransferReply{Id: op.GetId(), Length: int64(len(data))}
		if err != nil {
			data, reply.Error, reply.NotFound = nil, printable(err.Error()), errors.Is(err, fs.ErrNotExist)
			t.mu.Lock()
			if t.failure == nil && !reply.NotFound && ctx.Err() == nil {
				t.failure = fmt.Errorf("access %.80q: %w", op.GetName(), restic.InFile(op.GetName(), err))
			}
			t.mu.Unlock()
		}
		for first := true; first || len(data) > 0; first = false {
			n := min(len(data), partSize)
			part := &volumev1.TransferReply{Id: reply.Id, Length: reply.Length, Error: reply.Error, NotFound: reply.NotFound, Data: data[:n]}
			o.send(&volumev1.TransferRequest{Message: &volumev1.TransferRequest_Reply{Reply: part}})
			data = data[n:]
		}
	})
	return nil
}

// perform enforces what a node may do: read the config, indexes and packs, and in a backup add indexes and packs.
// A file's name is its checksum, so saving cannot change an existing file.
func (t *transfer) perform(ctx context.Context, op *volumev1.TransferOperation) ([]byte, error) {
	name := op.GetName()
	id, err := restic.ParseID(path.Base(name))
	isPack, isIndex := err == nil && name == restic.FileName("data", id), err == nil && name == restic.FileName("index", id)
	switch op.GetVerb() {
	case volumev1.TransferVerb_TRANSFER_VERB_LOAD:
		if name == "config" || isIndex || (isPack && op.GetLength() > 0) {
			return t.backend.Load(ctx, name, op.GetOffset(), op.GetLength())
		}
	case volumev1.TransferVerb_TRANSFER_VERB_LIST:
		if name == "data" || name == "index" {
			files, err := t.backend.List(ctx, name)
			if err != nil {
				return nil, err
			}
			return json.Marshal(files)
		}
	case volumev1.TransferVerb_TRANSFER_VERB_SAVE:
		if t.writable && (isPack || isIndex) && sha256.Sum256(op.GetData()) == id {
			return nil, t.backend.Save(ctx, name, op.GetData())
		}
	}
	return nil, errForbidden
}
