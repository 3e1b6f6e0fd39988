package state

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// maxEntrySize limits one message in a snapshot. An entry is never larger than the log entry that wrote it.
const maxEntrySize = 256 << 20

// Image is a state to be serialized. It is cheap to take, and is written while the store keeps changing.
type Image struct {
	at           *snapshot
	outcomes     *outcomes
	transactions uint64
	without      []string // resources that are not written
}

// Image captures the current state. Like Apply, it must not be called concurrently.
func (s *Store) Image() *Image {
	return &Image{at: s.current.Load(), outcomes: s.outcomes.copy(), transactions: s.outcomes.total.Load()}
}

// Snapshot writes the present state: a header, the remembered outcomes and the
// entries, each a length-delimited message.
func (s *Store) Snapshot(w io.Writer) error { return s.Image().Write(w) }

// Write writes the image.
func (i *Image) Write(w io.Writer) error {
	out := bufio.NewWriterSize(w, 64<<10)
	header := &storev1.SnapshotHeader{
		Format:       i.at.level,
		Version:      i.at.levelVersion,
		Revision:     i.at.revision,
		Index:        i.at.index,
		Entries:      i.Entries(),
		Outcomes:     uint64(i.outcomes.len()),
		Transactions: i.transactions,
	}
	if _, err := protodelim.MarshalTo(out, header); err != nil {
		return fmt.Errorf("write snapshot header: %w", err)
	}
	for o := range i.outcomes.all() {
		if _, err := protodelim.MarshalTo(out, o); err != nil {
			return fmt.Errorf("write snapshot outcome: %w", err)
		}
	}
	var value, text []byte
	for entry := range (View{i.at}).All() {
		if slices.Contains(i.without, entry.Key.Resource) {
			continue
		}
		var err error
		value = entry.AppendValue(value[:0])
		if text, err = delimited(text[:0], encode(entry, value)); err == nil {
			_, err = out.Write(text)
		}
		if err != nil {
			return fmt.Errorf("write snapshot entry %s: %w", entry.Key, err)
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	return nil
}

// delimited appends m in protodelim's format to a reusable buffer, because there may be millions of entries.
func delimited(to []byte, m proto.Message) ([]byte, error) {
	to = protowire.AppendVarint(to, uint64(proto.Size(m)))
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(to, m)
}

// Restore replaces the state with a snapshot. On error the state is unchanged. Watchers before the new
// revision get ErrTooOld.
func (s *Store) Restore(r io.Reader) error {
	remembered := newOutcomes()
	b := newBatch(empty(), s.packer)
	header, err := scan(r, s.supports,
		func(o *storev1.Outcome) { remembered.remember(o.GetId(), o.GetResult()) },
		b.restore)
	if err != nil {
		return err
	}
	s.replace(b, header, remembered)
	return nil
}

// readDelimited reads one delimited message into a reusable buffer.
func readDelimited(from *bufio.Reader, to []byte) ([]byte, error) {
	size, err := binary.ReadUvarint(from)
	if err != nil {
		return to, err
	}
	if size > maxEntrySize {
		return to, fmt.Errorf("an entry of %d bytes is larger than %d", size, maxEntrySize)
	}
	to = slices.Grow(to, int(size))[:size]
	if _, err := io.ReadFull(from, to); err != nil {
		return to, noEOF(err)
	}
	return to, nil
}

// scan reads the output of Image.Write, up to the supported feature level. The callback must not retain an
// entry, whose memory is reused.
func scan(r io.Reader, supports uint32, outcome func(*storev1.Outcome), entry func(*storev1.Entry)) (*storev1.SnapshotHeader, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	limited := protodelim.UnmarshalOptions{MaxSize: maxEntrySize}
	header := &storev1.SnapshotHeader{}
	if err := limited.UnmarshalFrom(in, header); err != nil {
		return nil, fmt.Errorf("read snapshot header: %w", noEOF(err))
	}
	switch level := header.GetFormat(); {
	case level == 0:
		return nil, errors.New("read snapshot: the header has no format")
	case level > supports:
		return nil, &NewerError{What: "snapshot", Level: level, Supports: supports, Version: header.GetVersion()}
	}
	for n := range header.GetOutcomes() {
		o := &storev1.Outcome{}
		if err := limited.UnmarshalFrom(in, o); err != nil {
			return nil, fmt.Errorf("read snapshot outcome %d of %d: %w", n+1, header.GetOutcomes(), noEOF(err))
		}
		outcome(o)
	}
	var text []byte
	for n := range header.GetEntries() {
		e := &storev1.Entry{}
		var err error
		if text, err = readDelimited(in, text[:0]); err == nil {
			err = e.UnmarshalVTUnsafe(text)
		}
		if err != nil {
			return nil, fmt.Errorf("read snapshot entry %d of %d: %w", n+1, header.GetEntries(), noEOF(err))
		}
		if !e.Understood() {
			return nil, &NewerError{What: fmt.Sprintf("snapshot entry %d", n+1)}
		}
		if !keyOf(e.GetKey()).valid() {
			return nil, fmt.Errorf("read snapshot entry %d of %d: key %q has no resource or name, or holds a zero byte",
				n+1, header.GetEntries(), keyOf(e.GetKey()))
		}
		if !validIndex(e.GetIndex()) {
			return nil, fmt.Errorf("read snapshot entry %d of %d: index %q is not UTF-8", n+1, header.GetEntries(), e.GetIndex())
		}
		entry(e)
	}
	switch _, err := in.ReadByte(); {
	case err == nil:
		return nil, fmt.Errorf("read snapshot: unexpected data after the last of %d entries", header.GetEntries())
	case !errors.Is(err, io.EOF): // the underlying reader found a corrupt trailer
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return header, nil
}

func (s *Store) replace(b *batch, header *storev1.SnapshotHeader, remembered *outcomes) {
	next := b.commit(header.GetIndex())
	next.revision, next.level, next.levelVersion = header.GetRevision(), header.GetFormat(), header.GetVersion()
	s.outcomes.become(remembered, header.GetTransactions())
	s.current.Store(next)
	s.hashes.add(View{next})
	s.history.reset(next.revision)
	s.past.forget(math.MaxUint64)
}

// restore puts an entry with the revisions that it had.
func (b *batch) restore(e *storev1.Entry) {
	group := b.group(e.GetKey().GetResource(), e.GetKey().GetNamespace())
	entry := decode(e, group.space)
	entry.index = b.packer.names.index(e.GetIndex())
	b.packer.keep(entry, e.GetValue())
	prev, _ := group.get(entry.Key.Name)
	b.replace(prev, entry)
}

func encode(e *Entry, value []byte) *storev1.Entry {
	return &storev1.Entry{
		Key:            &storev1.Key{Resource: e.Key.Resource, Namespace: e.Key.Namespace, Name: e.Key.Name},
		Value:          value,
		CreateRevision: e.CreateRevision,
		ModRevision:    e.ModRevision,
		Index:          e.Index(),
		ExpiresUnix:    e.Expires,
	}
}

// decode returns an entry without index and value. Its name still aliases the message.
func decode(e *storev1.Entry, space *Space) *Entry {
	return &Entry{
		Key:            StoredKey{space, e.GetKey().GetName()},
		CreateRevision: e.GetCreateRevision(),
		ModRevision:    e.GetModRevision(),
		Expires:        e.GetExpiresUnix(),
	}
}

// noEOF converts io.EOF to io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
