package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// maxTreeFile limits a file of a Tree, in bytes, because files are read into memory.
const maxTreeFile = 128 << 20

// Tree is the files of a destination under nested names, such as "volumes/a/config". It is meant for many
// small requests. Its methods are safe for concurrent use. They return when ctx ends or the destination
// stalls.
type Tree interface {
	// Save creates or replaces a file. The file appears only once it is complete and durable.
	Save(ctx context.Context, name string, data []byte) error
	// Load returns length bytes from offset, or fewer if the file ends earlier. A length of 0 loads the rest of
	// the file. The error for a missing file is fs.ErrNotExist.
	Load(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns the files in a directory, or all files below it, with names relative to it. A missing
	// directory is empty.
	List(ctx context.Context, dir string, recursive bool) ([]File, error)
	// Remove removes a file, if it is there.
	Remove(ctx context.Context, name string) error
	// Tidy removes the leftovers of interrupted Saves below a directory, and the directory itself if it has no
	// files.
	Tidy(ctx context.Context, dir string) error
	// Reserve returns an error if storing more bytes would fill a local disk, or evict the pods that use it.
	Reserve(ctx context.Context, bytes int64) error
	// Close releases the connections.
	Close()
}

func checkName(name string) error {
	if !fs.ValidPath(name) || name == "." || strings.ContainsAny(name, "\\\x00") {
		return fmt.Errorf("invalid file name %.100q", name)
	}
	return nil
}

var errSpan = errors.New("invalid range")

// span returns how many bytes Load reads from a file of the given size.
func span(name string, size, offset, length int64) (int64, error) {
	if offset < 0 || length < 0 {
		return 0, fmt.Errorf("read %s: %w: %d bytes at offset %d", name, errSpan, length, offset)
	}
	if rest := max(0, size-offset); length == 0 || length > rest {
		length = rest
	}
	if length > maxTreeFile {
		return 0, fmt.Errorf("read %s: %w: it has %d bytes, and the limit is %d", name, errSpan, length, maxTreeFile)
	}
	return length, nil
}
