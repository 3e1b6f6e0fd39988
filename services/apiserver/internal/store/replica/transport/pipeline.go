package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// AppendEntriesPipeline returns a pipeline that closes after a failed append.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, prepare: t.prepare, answers: make(chan raft.AppendFuture), closed: make(chan struct{}), sending: make(chan struct{}, 1)}
	p.late = time.AfterFunc(time.Hour, p.announce)
	p.closing = sync.OnceValue(func() error {
		t.mu.Lock()
		delete(t.pipelines, p)
		t.mu.Unlock()
		close(p.closed)
		p.late.Stop()
		return p.AppendPipeline.Close()
	})
	t.mu.Lock()
	t.pipelines[p] = struct{}{}
	t.mu.Unlock()
	go p.relay()
	return p, nil
}

// Replicating reports whether entries are being pipelined to any follower.
func (t *Transport) Replicating() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.pipelines) > 0
}

// Committed announces a commit index to the followers, unless the next entry does so soon. The index must
// have been committed in term, so that the leader of that term and all later ones have the entries.
func (t *Transport) Committed(index, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.pipelines {
		p.committed(index, term)
	}
}

// pipeline intercepts the requests and responses of a raft.AppendPipeline.
type pipeline struct {
	raft.AppendPipeline
	prepare func(*raft.AppendEntriesRequest) error // Transport.prepare
	answers chan raft.AppendFuture
	closing func() error
	closed  chan struct{}

	// sending is a lock for senders. A sender may block on an earlier response, and a mutex would then stop
	// virtual time in tests.
	sending chan struct{}

	mu    sync.Mutex
	late  *time.Timer                // runs announce
	last  *raft.AppendEntriesRequest // last request sent, without its entries
	sent  time.Time                  // when entries were last sent
	pace  time.Duration              // interval between the last two sends
	owed  uint64                     // commit index still to announce
	extra []*raft.AppendEntriesRequest
}

// minAnnounceDelay is how long a commit waits for the next entry to announce it. A caller that writes in a loop
// returns sooner. If the next entry is expected within maxAnnounceDelay, the commit waits for it, because a
// second message per entry is a large part of the cost.
const (
	minAnnounceDelay = time.Millisecond
	maxAnnounceDelay = 5 * time.Millisecond
)

// announceDelay returns how long to wait for the next entry. The caller holds mu.
func (p *pipeline) announceDelay() time.Duration {
	if late := 2 * p.pace; late > minAnnounceDelay && late <= maxAnnounceDelay {
		return late
	}
	return minAnnounceDelay
}

// Consumer returns the responses, in order.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close closes the pipeline, and fails any blocked append.
func (p *pipeline) Close() error { return p.closing() }

// AppendEntries sends one of Raft's requests.
func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	select {
	case p.sending <- struct{}{}:
		defer func() { <-p.sending }()
	case <-p.closed:
		return nil, raft.ErrPipelineShutdown
	}
	if err := p.prepare(request); err != nil {
		return nil, err
	}
	p.note(request)
	return p.AppendPipeline.AppendEntries(request, response)
}

// note records where the follower's log will end.
func (p *pipeline) note(request *raft.AppendEntriesRequest) {
	last := *request
	last.Entries = nil
	if n := len(request.Entries); n > 0 {
		last.PrevLogEntry, last.PrevLogTerm = request.Entries[n-1].Index, request.Entries[n-1].Term
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = &last
	if len(request.Entries) > 0 {
		now := time.Now()
		p.pace, p.sent = now.Sub(p.sent), now
	}
	if p.owed > 0 && last.LeaderCommitIndex >= p.owed {
		p.owed = 0
		p.late.Stop()
	}
}

func (p *pipeline) committed(index, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil || p.last.Term < term || p.last.LeaderCommitIndex >= index {
		return
	}
	if p.owed == 0 {
		p.late.Reset(p.announceDelay())
	}
	p.owed = max(p.owed, index)
}

// announce sends an empty append. Its commit index is capped at the last entry that this leader sent to the
// follower.
func (p *pipeline) announce() {
	select {
	case p.sending <- struct{}{}:
		defer func() { <-p.sending }()
	default: // the request being sent may announce it
		p.late.Reset(minAnnounceDelay)
		return
	}
	p.mu.Lock()
	if p.owed == 0 || p.last.PrevLogEntry == 0 {
		p.mu.Unlock()
		return
	}
	request := *p.last
	request.LeaderCommitIndex = min(p.owed, request.PrevLogEntry)
	p.owed = 0
	p.extra = append(p.extra, &request)
	p.mu.Unlock()
	p.note(&request)
	_, _ = p.AppendPipeline.AppendEntries(&request, &raft.AppendEntriesResponse{}) // Raft's next append gets the same error
}

// own reports whether a response belongs to an announcement rather than to Raft.
func (p *pipeline) own(answer raft.AppendFuture) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.extra) == 0 || p.extra[0] != answer.Request() {
		return false
	}
	p.extra = p.extra[1:]
	return true
}

// relay passes responses to Raft up to the first failure, after which Raft stops reading.
func (p *pipeline) relay() {
	for {
		select {
		case answer := <-p.AppendPipeline.Consumer():
			failed := answer.Error() != nil || !answer.Response().Success
			if !p.own(answer) {
				select {
				case p.answers <- answer:
				case <-p.closed:
					return
				}
			}
			if failed {
				_ = p.AppendPipeline.Close()
				return
			}
		case <-p.closed:
			return
		}
	}
}
