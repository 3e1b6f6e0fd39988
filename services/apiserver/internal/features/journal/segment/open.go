package segment

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// Open reads the summaries of the files. It keeps the intact beginning of a damaged file. It deletes the files
// that it cannot read at all, because they could be neither erased nor re-encrypted.
func Open(config Config) *Log {
	l := &Log{config: config}
	entries, err := os.ReadDir(config.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		config.Logger.Warn("reading the change journal failed", "path", config.Dir, "error", err)
	}
	var through uint64
	for _, entry := range entries { // ordered by name, and so by revision
		path := filepath.Join(config.Dir, entry.Name())
		f, err := l.load(path)
		// A crash during a rewrite leaves a temporary file, or a file that was merged into the previous one.
		if err == nil && path == l.path(f.After) && f.After >= through {
			l.files, through = append(l.files, f), f.Through
			continue
		}
		if err = errors.Join(err, os.Remove(path)); err != nil && filepath.Ext(path) != ".tmp" {
			config.Logger.Warn("discarding an unreadable file of the change journal", "path", path, "error", err)
		}
	}
	l.pending.After, l.pending.Through = through, through
	return l
}

func (l *Log) load(path string) (*file, error) {
	if f, ok := l.loadComplete(path); ok {
		return f, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	boxes, _ := boxesOf(data) // A crash may have cut the file anywhere.
	var f *file
	for _, box := range boxes {
		block, err := openBox(box, l.config.Keys)
		switch {
		case err != nil:
			return nil, err
		case f == nil:
			f = &file{Summary: *summaryOf(block.GetSummary()), key: keyring.ID(box), size: int64(len(data))}
		case !block.GetLast():
			f.extend(summaryOf(block.GetSummary()))
		}
	}
	if f == nil {
		return nil, errDamaged
	}
	return f, nil
}

// loadComplete reads only the last frame of a file, and reports whether it is the file's summary.
func (l *Log) loadComplete(path string) (*file, bool) {
	in, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return nil, false
	}
	var tail [4]byte
	_, err = in.ReadAt(tail[:], info.Size()-int64(len(tail)))
	length := int64(binary.BigEndian.Uint32(tail[:])) + frameOverhead
	if err != nil || length > info.Size() {
		return nil, false
	}
	frame := make([]byte, length)
	_, err = in.ReadAt(frame, info.Size()-length)
	box, _, ok := nextBox(frame)
	if err != nil || !ok {
		return nil, false
	}
	block, err := openBox(box, l.config.Keys)
	if err != nil || !block.GetLast() {
		return nil, false
	}
	return &file{Summary: *summaryOf(block.GetSummary()), key: keyring.ID(box), size: info.Size(), complete: true}, true
}
