package segment

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// expiryDelay is how long expired records may stay on disk, so that a file is not rewritten for each one.
const expiryDelay = int64(6 * time.Hour)

// Policy says which records to keep.
type Policy struct {
	// Cutoff is the time before which records have expired, in Unix nanoseconds.
	Cutoff int64
	// Limit is the maximum size of all files, in bytes.
	Limit int64
	// Erased is the revision of the last Forget, and ErasedIn that of the last in each namespace.
	Erased   uint64
	ErasedIn map[string]uint64
	// Forgotten reports whether a Forget covers a record; nil keeps all.
	Forgotten func(*historyv1.Record) bool
}

// Tidy rewrites one file that is incomplete, has an old key, or has records that the policy does not keep. It
// returns false if there is no such file. A file that cannot be rewritten is deleted, and the error reports
// that even that failed.
func (l *Log) Tidy(p Policy) (bool, error) {
	evict := l.excess(p.Limit)
	for i, f := range l.files {
		if !l.due(f, p, evict) {
			continue
		}
		first := i
		if i > 0 && l.mergeable(l.files[i-1], f, p) {
			first--
		}
		return true, l.rewrite(first, i, p, evict)
	}
	return false, nil
}

func (l *Log) due(f *file, p Policy, evict map[Bucket]int64) bool {
	open := l.out != nil && f == l.files[len(l.files)-1]
	if (!f.complete && !open) || f.key != l.config.Keys.Current().ID || (f.Oldest != 0 && f.Oldest < p.Cutoff-expiryDelay) {
		return true
	}
	for b, u := range f.Usage {
		if u.Size > 0 && (evict[b] > 0 || p.ErasedIn[b.Namespace] > max(f.Erased, f.After)) {
			return true
		}
	}
	return false
}

// mergeable reports whether a file is small enough to take in the next, without hiding a current gap.
func (l *Log) mergeable(f, next *file, p Policy) bool {
	small := f.size < l.config.FileSize/4 && f.Size() < l.config.FileSize
	return small && (f.Through == next.After || next.Since < p.Cutoff)
}

// rewrite replaces the files from first to last by one, which keeps the name of the first. If the process
// crashes before the others are deleted, Open recognizes that they overlap it.
func (l *Log) rewrite(first, last int, p Policy, evict map[Bucket]int64) error {
	if last == len(l.files)-1 {
		_ = l.release() // The content is read back and verified.
	}
	w := newRewriter(l, l.files[first], p, evict)
	for i := first; i <= last; i++ {
		if err := w.copy(l.files[i]); err != nil {
			if l.files[i].complete { // otherwise the usual result of a crash
				l.config.Logger.Warn("discarding the damaged part of a file of the change journal", "path", l.path(l.files[i].After), "error", err)
			}
			last = i // A gap may follow.
		}
	}
	f, data := w.finish()
	var kept []*file
	if f.Through > f.After {
		if err := durable.ReplaceFile(l.path(f.After), data, 0o600); err != nil {
			l.config.Logger.Warn("rewriting a file of the change journal failed; deleting it", "path", l.path(l.files[last].After), "error", err)
			first = last
		} else {
			kept = []*file{f}
		}
	}
	var errs []error
	for _, gone := range l.files[first+len(kept) : last+1] {
		if err := os.Remove(l.path(gone.After)); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err, durable.SyncDir(l.config.Dir))
		}
	}
	l.files = slices.Replace(l.files, first, last+1, kept...)
	return errors.Join(errs...)
}

// rewriter builds a file from the records that a policy keeps.
type rewriter struct {
	log    *Log
	policy Policy
	evict  map[Bucket]int64 // bytes still to evict
	key    *keyring.Key

	whole Summary // of data
	data  []byte
	block builder
}

func newRewriter(l *Log, first *file, p Policy, evict map[Bucket]int64) *rewriter {
	empty := Summary{After: first.After, Through: first.After, Erased: p.Erased}
	return &rewriter{log: l, policy: p, evict: evict, key: l.config.Keys.Current(), whole: empty, data: []byte(magic), block: builder{Summary: empty}}
}

// copy adds a file, or its intact beginning.
func (w *rewriter) copy(f *file) error {
	// Under a steady load a whole file is usually evicted, and need not be read.
	whole := true
	for b, u := range f.Usage {
		whole = whole && u.Size <= w.evict[b]
		if u.Evicted > 0 && u.EvictedTime >= w.policy.Cutoff {
			w.block.count(b, Usage{Evicted: u.Evicted, EvictedTime: u.EvictedTime})
		}
	}
	if whole {
		for b, u := range f.Usage {
			if u.Size > 0 {
				w.drop(b, u.Size, f.Through, f.Until)
			}
		}
		w.block.cover(f.Through, f.Since, f.Until)
		return nil
	}
	boxes, damage := w.log.boxes(f)
	for _, box := range boxes {
		block, err := openBox(box, w.log.config.Keys)
		if err != nil {
			return err
		}
		if !block.GetLast() {
			w.copyBlock(block)
		}
	}
	return damage
}

func (w *rewriter) copyBlock(block *historyv1.Block) {
	if len(w.block.records) >= blockSize {
		w.flush()
	}
	for _, r := range block.GetRecords() {
		switch b := bucketOf(r); {
		case r.GetTimeUnixNano() < w.policy.Cutoff || (w.policy.Forgotten != nil && w.policy.Forgotten(r)):
		case w.evict[b] > 0:
			w.drop(b.owned(), int64(r.SizeVT()), r.GetRevision(), r.GetTimeUnixNano())
		default:
			w.block.add(r)
		}
	}
	s := block.GetSummary()
	w.block.cover(s.GetThrough(), s.GetSinceUnixNano(), s.GetUntilUnixNano())
}

// drop notes an eviction, which queries report.
func (w *rewriter) drop(b Bucket, size int64, revision uint64, time int64) {
	w.evict[b] -= size
	w.block.count(b, Usage{Evicted: revision, EvictedTime: time})
}

func (w *rewriter) flush() {
	w.data = w.block.appendFrame(w.data, w.key, false)
	w.whole.extend(&w.block.Summary)
	w.block.next()
}

func (w *rewriter) finish() (*file, []byte) {
	w.flush()
	data := appendLast(w.data, &w.whole, w.key)
	return &file{Summary: w.whole, key: w.key.ID, size: int64(len(data)), complete: true}, data
}
