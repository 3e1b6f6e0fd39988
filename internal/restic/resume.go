package restic

import (
	"crypto/sha256"
	"os"
	"slices"

	"github.com/musterhq/muster/internal/linux/filetree"
)

// earlierRestore finds the blobs that an interrupted restore has written. It compares their checksums, so it needs no
// record of that restore, and is not misled by writes that a power cut has lost.
type earlierRestore struct {
	// tree is nil if the directory is empty.
	tree *filetree.Reader
	// file is the latest entry's file, until its content differs. offset is the position of the next blob.
	file   *os.File
	offset int64
	buffer []byte
}

func openEarlier(dir string) (*earlierRestore, error) {
	names, err := os.ReadDir(dir)
	if err != nil || len(names) == 0 {
		return &earlierRestore{}, err
	}
	tree, err := filetree.NewReader(dir)
	return &earlierRestore{tree: tree}, err
}

// open advances to an entry, and reports whether the entry's file can be reused.
func (r *earlierRestore) open(e filetree.Entry) bool {
	r.closeFile()
	if r.tree == nil || !e.HasContent() {
		return false
	}
	file, old, err := r.tree.Open(e.Path)
	if err != nil {
		return false
	}
	r.file = file
	r.offset = 0
	if old.Links > 1 { // An edit would change the other names too.
		r.closeFile()
	}
	return r.file != nil
}

// skip passes a hole.
func (r *earlierRestore) skip(size int64) { r.offset += size }

// has passes a blob, and reports whether the file has it. A file is written in order, so the first difference ends the search.
func (r *earlierRestore) has(id ID, size int64) bool {
	if r.file == nil {
		return false
	}
	r.buffer = slices.Grow(r.buffer[:0], int(size))[:size]
	_, err := r.file.ReadAt(r.buffer, r.offset)
	r.offset += size
	if err != nil || sha256.Sum256(r.buffer) != id {
		r.closeFile()
	}
	return r.file != nil
}

func (r *earlierRestore) closeFile() {
	if r.file != nil {
		_ = r.file.Close()
		r.file = nil
	}
}

func (r *earlierRestore) close() {
	r.closeFile()
	if r.tree != nil {
		r.tree.Close()
	}
}
