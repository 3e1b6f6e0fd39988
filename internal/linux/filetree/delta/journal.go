package delta

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/filetree"
)

// Apply replays a journal onto the copy at dir for which it was received, and
// makes the copy durable. It verifies the whole journal first, and changes
// nothing if that fails. After any other failure or a crash the copy is
// inconsistent until Apply is repeated. Remove the journal after Apply has
// succeeded, and durably before the copy changes in any other way.
func Apply(ctx context.Context, journal, dir string) error {
	if err := apply(ctx, journal, dir); err != nil {
		return fmt.Errorf("apply journal %s: %w", journal, err)
	}
	return nil
}

// Verify checks that a journal is complete and undamaged.
func Verify(ctx context.Context, journal string) error {
	return replay(ctx, journal, func(record) error { return nil })
}

func apply(ctx context.Context, journal, dir string) error {
	if err := Verify(ctx, journal); err != nil {
		return err
	}
	a, err := newApplier(dir)
	if err != nil {
		return err
	}
	defer a.close()
	if err := replay(ctx, journal, a.write); err != nil {
		return err
	}
	return a.commit()
}

func replay(ctx context.Context, journal string, write func(record) error) error {
	f, err := os.Open(journal)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	in := decoder{r: f}
	_, err = in.expect(kindVersion)
	for err == nil {
		var r record
		if r, err = in.read(); err != nil || r.kind == kindEnd {
			break
		}
		if err = ctx.Err(); err == nil {
			err = write(r)
		}
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: journal is truncated", ErrCorrupt)
	}
	return err
}

// journalWriter is the sink that writes a journal.
type journalWriter struct {
	encoder
	file *os.File
	path string
}

func newJournal(path string) (*journalWriter, error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, fmt.Errorf("create journal %s: %w", path, fs.ErrExist)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := os.OpenFile(path+".partial", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	j := &journalWriter{encoder{w: f}, f, path}
	return j, j.write(record{kind: kindVersion, offset: version})
}

func (j *journalWriter) commit() error {
	if err := j.send(record{kind: kindEnd}); err != nil {
		return err
	}
	if err := j.file.Sync(); err != nil {
		return err
	}
	return durable.Rename(j.file.Name(), j.path)
}

func (j *journalWriter) close() {
	_ = j.file.Close()
	_ = os.Remove(j.file.Name())
}

// applier is the sink that changes the copy.
type applier struct {
	builder *filetree.Builder
	file    *filetree.File
}

func newApplier(dir string) (*applier, error) {
	builder, err := filetree.NewUpdater(dir)
	return &applier{builder: builder}, err
}

func (a *applier) write(r record) (err error) {
	if isEntry(r.kind) {
		if err := a.closeFile(); err != nil {
			return err
		}
	}
	switch {
	case r.kind == kindEdit:
		a.file, err = a.builder.Edit(r.entry)
	case r.kind == kindEntry && r.entry.HasContent():
		a.file, err = a.builder.Create(r.entry)
	case r.kind == kindEntry:
		err = a.builder.Add(r.entry)
	case r.kind == kindData && a.file != nil:
		_, err = a.file.WriteAt(r.data, r.offset)
	case r.kind == kindHole && a.file != nil:
		err = a.file.Punch(r.offset, r.length)
	default:
		err = unexpected(r)
	}
	return err
}

func (a *applier) closeFile() error {
	f := a.file
	if f == nil {
		return nil
	}
	a.file = nil
	return f.Close()
}

func (a *applier) commit() error {
	if err := a.closeFile(); err != nil {
		return err
	}
	if err := a.builder.Finish(); err != nil {
		return err
	}
	return a.builder.Flush()
}

func (a *applier) close() {
	_ = a.closeFile()
	a.builder.Close()
}
