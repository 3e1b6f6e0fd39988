package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"slices"
	"time"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// Content is a copy of one file. It can be decoded once, while the log changes.
type Content struct {
	// After is the last revision before the file.
	After uint64
	// Size is the uncompressed size of its records, in bytes.
	Size int64

	boxes [][]byte
	keys  *keyring.Ring
}

// Newest yields the records, newest first.
func (c *Content) Newest() iter.Seq2[*historyv1.Record, error] {
	return func(yield func(*historyv1.Record, error) bool) {
		for _, box := range slices.Backward(c.boxes) {
			block, err := openBox(box, c.keys)
			if err != nil {
				yield(nil, fmt.Errorf("decode journal after revision %d: %w", c.After, err))
				return
			}
			for _, r := range slices.Backward(block.GetRecords()) {
				if !yield(r, nil) {
					return
				}
			}
		}
	}
}

// Read returns the newest wanted file that has revisions up to through, or nil. It repairs a damaged file,
// whose lost part becomes a gap.
func (l *Log) Read(through uint64, wanted func(*Summary) bool) (*Content, error) {
	for i, f := range slices.Backward(l.files) {
		if f.After >= through || !wanted(&f.Summary) {
			continue
		}
		boxes, err := l.boxes(f)
		if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
			err = l.rewrite(i, i, Policy{Erased: f.Erased}, nil)
		}
		return &Content{After: f.After, Size: f.Size(), boxes: boxes, keys: l.config.Keys}, err
	}
	return nil, nil
}

// boxes returns the intact boxes of a file, and an error if others are missing.
func (l *Log) boxes(f *file) ([][]byte, error) {
	data, err := os.ReadFile(l.path(f.After))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) < f.size {
		err = errDamaged
	}
	boxes, damage := boxesOf(data[:min(int64(len(data)), f.size)])
	return boxes, errors.Join(err, damage)
}

// Gap is a range of revisions, (After, Through], that no file covers. Times are Unix nanoseconds, or 0 if
// unknown.
type Gap struct {
	After, Through uint64
	Since, Until   int64
}

// Gaps returns the gaps, oldest first.
func (l *Log) Gaps() (gaps []Gap) {
	previous := &Summary{}
	for s := range l.Summaries() {
		if s.After > previous.Through {
			gaps = append(gaps, Gap{After: previous.Through, Through: s.After, Since: previous.Until, Until: cmp.Or(s.Since, time.Now().UnixNano())})
		}
		previous = s
	}
	return gaps
}

// Summaries yields the summaries of the files and of the pending records, which must not be retained.
func (l *Log) Summaries() iter.Seq[*Summary] {
	return func(yield func(*Summary) bool) {
		for _, f := range l.files {
			if !yield(&f.Summary) {
				return
			}
		}
		yield(&l.pending.Summary)
	}
}

// Export returns the beginning of a range for another server's Import: at most one file.
func (l *Log) Export(after, through uint64) (*historyv1.FetchResponse, error) {
	l.Flush()
	i := slices.IndexFunc(l.files, func(f *file) bool { return f.Through > after })
	switch {
	case i < 0 && l.pending.After > after:
		return &historyv1.FetchResponse{ResumesAfter: l.pending.After}, nil
	case i < 0 || through <= after:
		return &historyv1.FetchResponse{}, nil
	case l.files[i].After > after:
		return &historyv1.FetchResponse{ResumesAfter: l.files[i].After}, nil
	}
	f := l.files[i]
	boxes, err := l.boxes(f)
	if err != nil {
		return nil, err
	}
	out := builder{After: after, Through: min(through, f.Through), Since: f.Since, Until: f.Until}
	for b, u := range f.Usage {
		if u.Evicted > after {
			out.count(b, Usage{Evicted: u.Evicted, EvictedTime: u.EvictedTime})
		}
	}
	for _, box := range boxes {
		block, err := openBox(box, l.config.Keys)
		if err != nil {
			return nil, err
		}
		for _, r := range block.GetRecords() {
			if r.GetRevision() > after && r.GetRevision() <= through {
				out.add(r)
			}
		}
	}
	return &historyv1.FetchResponse{Block: out.encode(false)}, nil
}

// Import appends a block from another server's Export, except for the forgotten records.
func (l *Log) Import(encoded []byte, forgotten func(*historyv1.Record) bool) error {
	block := &historyv1.Block{}
	if err := block.UnmarshalVTUnsafe(encoded); err != nil {
		return err
	}
	from := summaryOf(block.GetSummary())
	if from.After != l.Through() || from.Through <= from.After {
		return fmt.Errorf("revisions %d to %d do not follow revision %d", from.After+1, from.Through, l.Through())
	}
	records := block.GetRecords()
	if err := checkOrder(records, from); err != nil {
		return err
	}
	for b, u := range from.Usage {
		if u.Evicted > 0 {
			l.pending.count(b, Usage{Evicted: u.Evicted, EvictedTime: u.EvictedTime})
		}
	}
	l.pending.cover(from.After, from.Since, from.Since)
	for i, r := range records {
		if !forgotten(r) {
			l.Add(r)
		}
		if i+1 == len(records) || records[i+1].GetRevision() > r.GetRevision() {
			l.Cover(r.GetRevision(), r.GetTimeUnixNano())
		}
	}
	l.Cover(from.Through, from.Until)
	l.Flush()
	return nil
}

// checkOrder rejects records that would make files overlap, which Open then deletes.
func checkOrder(records []*historyv1.Record, of *Summary) error {
	earliest := of.After + 1
	for _, r := range records {
		if r.GetRevision() < earliest || r.GetRevision() > of.Through {
			return fmt.Errorf("a record has revision %d, which is not between %d and %d", r.GetRevision(), earliest, of.Through)
		}
		earliest = r.GetRevision()
	}
	return nil
}
