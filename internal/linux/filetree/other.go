//go:build !linux

package filetree

import (
	"context"
	"errors"
	"iter"
	"os"
)

// Walk requires Linux.
func Walk(context.Context, string, WalkFunc) error { return errors.ErrUnsupported }

// Flush requires Linux.
func Flush(string) error { return errors.ErrUnsupported }

// Extents reports the whole file as data.
func Extents(f *os.File, size int64) iter.Seq[Extent] { return ExtentsFrom(f, 0, size) }

// ExtentsFrom reports the rest of the file as data.
func ExtentsFrom(_ *os.File, offset, size int64) iter.Seq[Extent] {
	return Extent{Offset: offset, Length: size - offset}.Without(nil)
}

// Builder requires Linux.
type Builder struct{}

// NewBuilder requires Linux.
func NewBuilder(string) (*Builder, error) { return nil, errors.ErrUnsupported }

// NewUpdater requires Linux.
func NewUpdater(string) (*Builder, error) { return nil, errors.ErrUnsupported }

// Edit requires Linux.
func (*Builder) Edit(Entry) (*File, error) { return nil, errors.ErrUnsupported }

// Add requires Linux.
func (*Builder) Add(Entry) error { return errors.ErrUnsupported }

// Create requires Linux.
func (*Builder) Create(Entry) (*File, error) { return nil, errors.ErrUnsupported }

// Finish requires Linux.
func (*Builder) Finish() error { return errors.ErrUnsupported }

// Flush requires Linux.
func (*Builder) Flush() error { return errors.ErrUnsupported }

// Close does nothing.
func (*Builder) Close() {}

// File requires Linux.
type File struct{}

// WriteAt requires Linux.
func (*File) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }

// Close requires Linux.
func (*File) Close() error { return errors.ErrUnsupported }

// Punch requires Linux.
func (*File) Punch(int64, int64) error { return errors.ErrUnsupported }

// Reader requires Linux.
type Reader struct{}

// NewReader requires Linux.
func NewReader(string) (*Reader, error) { return nil, errors.ErrUnsupported }

// Open requires Linux.
func (*Reader) Open(string) (*os.File, Entry, error) { return nil, Entry{}, errors.ErrUnsupported }

// Close does nothing.
func (*Reader) Close() {}

// Extractor requires Linux.
type Extractor struct {
	Builder
	Directories int64
}

// NewExtractor requires Linux.
func NewExtractor(string) (*Extractor, error) { return nil, errors.ErrUnsupported }

// Changes requires Linux.
type Changes map[uint64]*Change

// Change requires Linux.
type Change struct {
	Since Stamp
}

// Ranges yields nothing.
func (*Change) Ranges(int64) iter.Seq[Extent] { return func(func(Extent) bool) {} }
