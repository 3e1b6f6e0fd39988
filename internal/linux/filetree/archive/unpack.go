package archive

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/linux/filetree"
)

const (
	// pageSize is the unit in which file systems allocate space, and nameSize an estimate for a directory entry.
	pageSize = 4 << 10
	nameSize = 32
	// endSize is the length of the zeros that end an archive.
	endSize = 2 * blockSize
	// Headers and zeros take no space, so an archive may be this much longer than Options.Limit.
	lengthFactor, lengthMargin = 4, 1 << 30
	// maxPadding bounds the zeros after the end marker.
	maxPadding = 64 << 20
	// maxOmittedBytes bounds the memory for the paths of omitted files. A hard link to an additional one fails.
	maxOmittedBytes = 16 << 20
)

var (
	// ErrTooLarge means that the files exceed Options.Limit.
	ErrTooLarge = errors.New("the files exceed the size limit")
	// ErrTruncated means that an archive has no end marker.
	ErrTruncated = errors.New("the archive is truncated")
)

// Options configure Unpack.
type Options struct {
	Level Level
	// StripComponents is the number of leading directories that are removed from each path.
	StripComponents int
	// Limit is the disk space that the files may take, in bytes. Zero disables the limit.
	Limit int64
	// AnyLength accepts an archive that is much longer than Limit. Pack stores small holes as zeros.
	AnyLength bool
}

type unpacker struct {
	Options
	in      *counter
	tar     *tar.Reader
	tree    *filetree.Extractor
	buffer  []byte
	summary Summary
	// used is the disk space of the files other than directories.
	used int64
	// omitted has the paths of the files that the level does not allow.
	omitted      map[string]bool
	omittedBytes int
}

// Unpack creates the files of an untrusted archive in dir, and reads r to its end. Pages of zeros become holes. It
// does not sync the files, and the caller removes them after an error. It requires Linux.
func Unpack(ctx context.Context, r io.Reader, dir string, o Options) (Summary, error) {
	tree, err := filetree.NewExtractor(dir)
	if err != nil {
		return Summary{}, err
	}
	defer tree.Close()
	in := &counter{Reader: r, left: math.MaxInt64}
	if !o.AnyLength && o.Limit > 0 && o.Limit < (math.MaxInt64-lengthMargin)/lengthFactor {
		in.left = lengthFactor*o.Limit + lengthMargin
	}
	u := &unpacker{Options: o, in: in, tar: tar.NewReader(in), tree: tree, buffer: make([]byte, bufferSize), omitted: map[string]bool{}}
	for err == nil {
		err = u.next(ctx)
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF) && in.zeros < endSize:
		return Summary{}, ErrTruncated
	case errors.Is(err, tar.ErrHeader):
		return Summary{}, fmt.Errorf("the archive is damaged after %d files: %w", u.summary.Files, err)
	case !errors.Is(err, io.EOF):
		return Summary{}, err
	}
	if err := u.skipPadding(); err != nil {
		return Summary{}, err
	}
	if err := tree.Finish(); err != nil {
		return Summary{}, err
	}
	u.summary.Space = u.space()
	return u.summary, u.checkLimit()
}

// next unpacks one entry. The error is io.EOF if there is none.
func (u *unpacker) next(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	u.in.zeros = 0
	h, err := u.tar.Next()
	if err != nil && !errors.Is(err, tar.ErrInsecurePath) {
		return err
	}
	if err := checkWhole(h, u.tar); err != nil {
		return err
	}
	if h.Typeflag == tar.TypeXGlobalHeader || h.Typeflag == gnuVolumeLabel {
		return nil
	}
	e, err := entryOf(h, u.StripComponents)
	if err != nil {
		return fmt.Errorf("entry %.200q: %w", h.Name, err)
	}
	if e.Path == "" || !u.admit(&e) {
		return nil
	}
	if hasOnlyTextACL(h) {
		u.summary.omit("ACLs in text form (create the archive with GNU tar --xattrs)", e.Path)
	}
	if u.Level == UserDirectory {
		e.UID, e.GID = uint32(os.Geteuid()), uint32(os.Getegid())
	}
	u.summary.count(e)
	u.used += nameSize + int64(len(e.Target))
	for _, x := range e.Xattrs {
		u.used += int64(len(x.Value))
	}
	if e.HasContent() {
		err = u.create(ctx, e)
	} else {
		err = u.tree.Add(e)
	}
	if err != nil {
		return err
	}
	return u.checkLimit()
}

// admit is Level.admit, and also omits the hard links to an omitted file.
func (u *unpacker) admit(e *filetree.Entry) bool {
	if u.omitted[e.LinkTo] {
		e.Mode |= fs.ModeDevice // The level omits no other type.
	}
	if u.Level.admit(e, &u.summary) {
		delete(u.omitted, e.Path)
		return true
	}
	u.omittedBytes += len(e.Path) + nameSize
	if u.omittedBytes <= maxOmittedBytes {
		u.omitted[strings.Clone(e.Path)] = true
	}
	return false
}

func (u *unpacker) create(ctx context.Context, e filetree.Entry) error {
	f, err := u.tree.Create(e)
	if err != nil {
		return err
	}
	return errors.Join(u.fill(ctx, f, e.Size), f.Close())
}

func (u *unpacker) fill(ctx context.Context, f *filetree.File, size int64) error {
	data, sparse := storedRanges(u.tar)
	if !sparse {
		return u.copy(ctx, f, u.tar, filetree.Extent{Length: size})
	}
	// The ranges follow each other in the archive, and a new reader continues after them.
	u.tar = tar.NewReader(u.in)
	var stored int64
	for _, x := range data {
		if err := u.copy(ctx, f, u.in, x); err != nil {
			return err
		}
		stored += x.Length
	}
	return readFull(u.in, padding(stored))
}

func (u *unpacker) copy(ctx context.Context, f *filetree.File, r io.Reader, x filetree.Extent) error {
	if x.Length > u.in.left {
		return ErrTooLarge
	}
	for done := int64(0); done < x.Length; done += bufferSize {
		part := u.buffer[:min(bufferSize, x.Length-done)]
		if err := readFull(r, part); err != nil {
			return err
		}
		if err := u.write(ctx, f, part, x.Offset+done); err != nil {
			return err
		}
	}
	return nil
}

// readFull never returns io.EOF, which after zeros would pass for the end of the archive.
func readFull(r io.Reader, p []byte) error {
	_, err := io.ReadFull(r, p)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (u *unpacker) write(ctx context.Context, f *filetree.File, part []byte, offset int64) error {
	if ctx.Err() != nil || filetree.IsZero(part) {
		return context.Cause(ctx)
	}
	for page := range slices.Chunk(part, pageSize) {
		if !filetree.IsZero(page) {
			u.used += pageSize
		}
	}
	if err := u.checkLimit(); err != nil {
		return err
	}
	_, err := f.WriteAt(part, offset)
	return err
}

func (u *unpacker) space() int64 { return u.used + u.tree.Directories*pageSize }

// checkLimit does not rely on a project quota, which many disks lack and ext4 does not enforce for root.
func (u *unpacker) checkLimit() error {
	if max(u.summary.Files, u.tree.Directories) > filetree.MaxEntries {
		return filetree.ErrEntries
	}
	if u.Limit > 0 && u.space() > u.Limit {
		return ErrTooLarge
	}
	return nil
}

// skipPadding rejects data after the end marker, such as a second archive, because its files would be missing.
func (u *unpacker) skipPadding() error {
	for {
		n, err := u.in.Read(u.buffer)
		switch {
		case !filetree.IsZero(u.buffer[:n]), u.in.zeros > maxPadding:
			return errors.New("the archive has data after its end: it is damaged, or several archives were concatenated")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

// counter counts the bytes of an archive.
type counter struct {
	io.Reader
	// left is how many bytes may follow. It ends a compression bomb.
	left int64
	// zeros is the length of the latest reads that returned only zeros. A tar.Reader does not distinguish the end
	// marker from an input that ends between two entries.
	zeros int64
}

// Read implements io.Reader.
func (c *counter) Read(p []byte) (int, error) {
	if c.left < 0 {
		return 0, ErrTooLarge
	}
	n, err := c.Reader.Read(p)
	c.left -= int64(n)
	c.zeros += int64(n)
	if !filetree.IsZero(p[:n]) {
		c.zeros = 0
	}
	return n, err
}
