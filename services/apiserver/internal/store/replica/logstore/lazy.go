package logstore

import (
	"fmt"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// maxAppendBytes limits the entry data in one append request, unless a single entry is larger. A request
	// must complete within the transport's timeout.
	maxAppendBytes = 2 << 20
	// largeEntryBytes is the data size from which an entry is loaded lazily.
	largeEntryBytes = maxAppendBytes / 64
)

// lazyLog is the log as Raft reads it. Large entries come without their data, which is loaded when they are
// sent or applied. Raft limits a request only by its number of entries, and reads them all before sending. 64
// of the largest would be half a GiB and always time out, so a follower that lacks them would never catch up.
type lazyLog struct {
	*asyncLog
	large *largeEntries
}

// GetLog reads an entry, without its data if that is large.
func (s lazyLog) GetLog(index uint64, log *raft.Log) error {
	if head, _, ok := s.large.get(index); ok {
		*log = head
		return nil
	}
	return s.asyncLog.GetLog(index, log)
}

// LoadData reads the data of an entry that GetLog returned without it.
func (s lazyLog) LoadData(log *raft.Log) error {
	if log.Type != raft.LogCommand || len(log.Data) > 0 {
		return nil
	}
	if err := s.asyncLog.GetLog(log.Index, log); err != nil {
		return fmt.Errorf("read data of log entry %d: %w", log.Index, err)
	}
	return nil
}

// FillRequest trims a request to maxAppendBytes and loads the data of its entries. Raft sends the rest later.
func (s lazyLog) FillRequest(request *raft.AppendEntriesRequest) error {
	bytes := 0
	for i, log := range request.Entries {
		size := len(log.Data)
		if _, data, ok := s.large.get(log.Index); ok {
			size = data
		}
		bytes += size
		if i > 0 && bytes > maxAppendBytes {
			request.Entries = request.Entries[:i]
			return nil
		}
		if err := s.LoadData(log); err != nil {
			return err
		}
	}
	return nil
}

// EntriesToReach returns how many entries, counting back from index last, hold the given number of bytes. It
// returns limit if that is less, or if the log is smaller. It ignores the size of entries that are not large.
func (s lazyLog) EntriesToReach(bytes int, last, limit uint64) uint64 {
	s.large.mu.Lock()
	defer s.large.mu.Unlock()
	for n := range min(last, limit) {
		bytes -= s.large.entries[last-n].size
		if bytes <= 0 {
			return n + 1
		}
	}
	return limit
}

// largeEntries indexes the large entries on disk, without their data. Only the log's writer updates it, so it
// never holds an entry that has been replaced.
type largeEntries struct {
	mu      sync.Mutex
	entries map[uint64]entryHeader // by index
}

type entryHeader struct {
	head raft.Log // without data
	size int      // of the data
}

// get returns a large entry without its data, and the data's size.
func (o *largeEntries) get(index uint64) (head raft.Log, size int, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e, ok := o.entries[index]
	return e.head, e.size, ok
}

// note records an entry if it is large.
func (o *largeEntries) note(log *raft.Log) {
	if log.Type != raft.LogCommand || len(log.Data) < largeEntryBytes {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.entries == nil {
		o.entries = make(map[uint64]entryHeader)
	}
	e := entryHeader{head: *log, size: len(log.Data)}
	e.head.Data = nil
	o.entries[log.Index] = e
}

// forget drops entries that are about to be removed.
func (o *largeEntries) forget(min, max uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.entries, func(index uint64, _ entryHeader) bool { return index >= min && index <= max })
}
