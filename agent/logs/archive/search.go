package archive

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/model/logquery"
	"github.com/musterhq/muster/internal/process/wait"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

const (
	// maxSearches is how many searches a node serves at a time. One namespace can have half of them.
	maxSearches = 128
	// A following search looks for new lines after followInterval, or later if listing the files takes long.
	followInterval    = 200 * time.Millisecond
	maxFollowInterval = 2 * time.Second
	// heartbeatInterval is the longest time between two responses.
	heartbeatInterval = time.Second
	// maxWarnings bounds the warnings of a search.
	maxWarnings = 10
)

// search is one call of Scan. It works in rounds: the first sends the existing lines, and each later round
// sends what was written since.
type search struct {
	a            *Archive
	ctx          context.Context
	send         func(*logsv1.ScanResponse) error
	query        *logquery.Query
	createdSince time.Time
	since, until int64 // in Unix nanoseconds
	// arrived has the selected pods that the next round adds to pods. Archive.mu guards it.
	arrived map[string]*pod

	pods     map[*pod]map[fileID]*cursor
	known    map[string]bool // the UIDs in pods
	round    int64           // when the current round began to read
	packer   packer
	warned   map[string]bool
	response *logsv1.ScanResponse
	bytes    int // of response
	sent     time.Time
}

// Scan implements NodeLogService.
func (a *Archive) Scan(r *logsv1.ScanRequest, stream logsv1.NodeLogService_ScanServer) error {
	q, err := logquery.Compile(r.GetQuery())
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	s := &search{
		a: a, ctx: stream.Context(), send: stream.Send, query: q, since: nanos(q.GetSince(), math.MinInt64), until: nanos(q.GetUntil(), math.MaxInt64),
		arrived: map[string]*pod{}, pods: map[*pod]map[fileID]*cursor{}, known: map[string]bool{}, warned: map[string]bool{}, response: &logsv1.ScanResponse{},
	}
	if r.GetCreatedSince() != nil {
		s.createdSince = r.GetCreatedSince().AsTime()
	}
	if !a.running.Take(q.GetNamespace()) {
		return status.Errorf(codes.ResourceExhausted,
			"the namespace's share of the node's limit of %d concurrent log searches is reached", maxSearches)
	}
	defer a.running.Return(q.GetNamespace())
	a.register(s)
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.searches, s)
	}()
	if err := s.findDeleted(); err != nil {
		return err
	}
	for first := true; ; first = false {
		listing, err := s.runRound(first)
		if err != nil || !q.GetFollow() {
			return err
		}
		wait.Sleep(s.ctx, min(max(followInterval, 20*listing), maxFollowInterval))
	}
}

// nanos converts to Unix nanoseconds, and saturates outside their range.
func nanos(t *timestamppb.Timestamp, unset int64) int64 {
	if t == nil {
		return unset
	}
	return int64(t.AsTime().Sub(time.Unix(0, 0)))
}

// register offers a search the current pods, and from then on every new pod, however briefly it exists.
func (a *Archive) register(s *search) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.searches[s] = true
	for _, p := range a.pods {
		s.offer(p)
	}
}

// offer needs Archive.mu.
func (s *search) offer(p *pod) {
	if p.matches(s.query, s.createdSince) {
		s.arrived[p.UID] = p
	}
}

// findDeleted offers the search the pods that have a record.
func (s *search) findDeleted() error {
	dir := filepath.Join(s.a.root(), s.query.GetNamespace())
	entries, err := readDir(dir)
	if err != nil {
		return status.Errorf(codes.Internal, "list the log archive: %v", err)
	}
	for _, e := range entries {
		if err := s.heartbeat(); err != nil {
			return err
		}
		// Without its record, a pod cannot be attributed to this namespace, so not even a warning is due.
		if p, err := readRecord(filepath.Join(dir, e.Name())); err == nil {
			s.a.mu.Lock()
			if s.a.pods[p.UID] == nil {
				s.offer(p)
			}
			s.a.mu.Unlock()
		}
	}
	return nil
}

// runRound sends the unread lines, and returns how long it took to find them.
func (s *search) runRound(first bool) (listing time.Duration, err error) {
	start := time.Now()
	sources, pods, err := s.list()
	if err != nil {
		return 0, err
	}
	defer func() {
		for _, src := range sources {
			s.close(src)
		}
	}()
	now := time.Now()
	s.round = now.UnixNano()
	if first && s.query.Tail != nil {
		err = s.tail(sources)
	} else {
		err = s.merge(sources)
	}
	if err != nil {
		return 0, err
	}
	if first {
		s.response.CaughtUp = &logsv1.CaughtUp{Time: timestamppb.New(now), Pods: pods}
	}
	if first || s.bytes > 0 {
		return now.Sub(start), s.flush()
	}
	return now.Sub(start), s.heartbeat()
}

// list returns the files with unread entries in the time range, and counts the pods that have files.
func (s *search) list() (sources []*source, pods int32, err error) {
	s.a.mu.Lock()
	for uid, p := range s.arrived {
		if !s.known[uid] {
			s.known[uid], s.pods[p] = true, map[fileID]*cursor{}
		}
	}
	clear(s.arrived)
	s.a.mu.Unlock()
	for p, cursors := range s.pods {
		if err := s.heartbeat(); err != nil {
			return nil, 0, err
		}
		s.a.mu.Lock()
		final := !s.query.GetFollow() || s.a.ended(p.Pod)
		s.a.mu.Unlock()
		files, err := s.a.files(p.Pod)
		if err != nil {
			s.warn(p, err)
		}
		if final {
			delete(s.pods, p)
			delete(s.known, p.UID)
		}
		counted := false
		for id, f := range files {
			if name := s.query.GetContainer(); name != "" && name != id.container {
				continue
			}
			if !counted {
				pods, counted = pods+1, true
			}
			if cursors[id] == nil {
				cursors[id] = new(cursor)
			}
			if c := cursors[id]; f.last >= s.since && f.first < s.until && (c.offset < f.end() || c.unfinished()) {
				sources = append(sources, &source{file: f, cursor: c, pod: p, final: final})
			}
		}
	}
	return sources, pods, nil
}

// warn reports an unreadable log to the user, and its cause to the administrator.
func (s *search) warn(p *pod, err error) {
	if !s.warned[p.UID] && len(s.warned) < maxWarnings {
		s.warned[p.UID] = true
		s.a.cfg.Logger.Warn("reading a log for a search failed", "namespace", p.Namespace, "pod", p.Name, "error", err)
		s.response.Warnings = append(s.response.Warnings, fmt.Sprintf("a log file of pod %s is unreadable, so some of its lines are missing", p.Name))
	}
}

func (s *search) add(l *logsv1.Line) error {
	s.response.Lines = append(s.response.Lines, l)
	s.bytes += logquery.Size(l)
	if s.bytes >= logquery.BatchBytes {
		return s.flush()
	}
	return nil
}

// heartbeat sends the pending response if one is due, and returns an error if the call has ended.
func (s *search) heartbeat() error {
	if err := s.ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	if time.Since(s.sent) >= heartbeatInterval {
		return s.flush()
	}
	return nil
}

func (s *search) flush() error {
	err := s.send(s.response)
	s.response, s.bytes, s.sent = &logsv1.ScanResponse{}, 0, time.Now()
	return err
}
