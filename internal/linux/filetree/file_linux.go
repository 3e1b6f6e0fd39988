package filetree

import (
	"errors"
	"iter"
	"os"

	"golang.org/x/sys/unix"
)

// extentAlignment is a multiple of every file system's block size, as reflinks require.
const extentAlignment = 64 << 10

// Extents divides the first size bytes of f into data and holes, at multiples
// of 64 KiB. Smaller holes count as data. It moves the offset of f.
func Extents(f *os.File, size int64) iter.Seq[Extent] { return ExtentsFrom(f, 0, size) }

// ExtentsFrom is like Extents, but starts at an offset.
func ExtentsFrom(f *os.File, offset, size int64) iter.Seq[Extent] {
	return func(yield func(Extent) bool) {
		for at := offset; at < size; {
			start, end := nextData(f, at, size)
			start = max(start, at)
			if (start > at && !yield(Extent{at, start - at, true})) || (end > start && !yield(Extent{start, end - start, false})) {
				return
			}
			at = end
		}
	}
}

// nextData treats the rest as data if a seek fails. Reading then reports any real error.
func nextData(f *os.File, at, size int64) (start, end int64) {
	start, err := f.Seek(at, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) || (err == nil && start >= size) {
		return size, size
	} else if err != nil {
		return at, size
	}
	end, err = f.Seek(start, unix.SEEK_HOLE)
	start -= start % extentAlignment
	if err != nil || end >= size-extentAlignment {
		return start, size
	}
	return start, (max(end, start+1) + extentAlignment - 1) / extentAlignment * extentAlignment
}

// File is a regular file that a Builder has opened, with its final size.
// Several goroutines may write to different ranges, also while the Builder continues.
type File struct {
	file  *os.File
	entry Entry
	// blank is true if the ranges that will be written are holes.
	blank bool
	// change records the writes of a Mirror. It may be nil.
	change *Change
	// sums is what a Mirror knows of the content.
	sums blockSums
}

var errRange = errors.New("range is outside the file")

func (f *File) contains(offset, length int64) bool {
	return offset >= 0 && length >= 0 && offset <= f.entry.Size && length <= f.entry.Size-offset
}

// WriteAt writes within the entry's size. In a file from Create,
// write each range only once: pages of zeros are skipped and remain holes.
func (f *File) WriteAt(p []byte, offset int64) (int, error) {
	if !f.contains(offset, int64(len(p))) {
		return 0, wrap("write", f.entry.Path, errRange)
	}
	err := runs(len(p), offset,
		func(i, j int) bool { return !f.blank || !IsZero(p[i:j]) },
		func(i, j int) error { _, err := f.file.WriteAt(p[i:j], offset+int64(i)); return err })
	if err != nil {
		return 0, wrap("write", f.entry.Path, err)
	}
	return len(p), nil
}

// runs divides n bytes that lie at offset in a file into pages, and calls do
// for each run of pages that are wanted.
func runs(n int, offset int64, wanted func(i, j int) bool, do func(i, j int) error) error {
	start := 0
	for i := 0; i < n; {
		j := min(n, i+pageSize-int((offset+int64(i))%pageSize))
		if !wanted(i, j) {
			if start < i {
				if err := do(start, i); err != nil {
					return err
				}
			}
			start = j
		}
		i = j
	}
	if start < n {
		return do(start, n)
	}
	return nil
}

// Punch turns a range into a hole. It leaves the file untouched if the range is a hole already.
func (f *File) Punch(offset, length int64) error {
	if !f.contains(offset, length) {
		return wrap("punch hole in", f.entry.Path, errRange)
	}
	if f.blank || length == 0 {
		return nil
	}
	f.sums.forget(Extent{Offset: offset, Length: length})
	start, err := f.file.Seek(offset, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) || (err == nil && start >= offset+length) {
		return nil
	}
	f.change.abandon()
	err = unix.Fallocate(int(f.file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
	if errors.Is(err, unix.ENOTSUP) {
		zeros := make([]byte, extentAlignment)
		for err = nil; length > 0 && err == nil; offset, length = offset+extentAlignment, length-extentAlignment {
			_, err = f.file.WriteAt(zeros[:min(length, extentAlignment)], offset)
		}
	}
	return wrap("punch hole in", f.entry.Path, err)
}

// Close sets the file's metadata and closes it. It does not sync the file.
func (f *File) Close() error {
	err := place{fd: int(f.file.Fd())}.setMetadata(f.entry)
	return wrap("finish", f.entry.Path, errors.Join(err, f.file.Close()))
}
