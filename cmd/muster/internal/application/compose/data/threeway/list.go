// Package threeway decides which local changes of a directory reach its copy in a volume. It compares the local files and the
// volume's files with the base: the list of the local files at the last copy. See ../DESIGN.md.
package threeway

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
)

// The limits of a stored List.
const (
	MaxEntries = 10_000
	MaxBytes   = 768 << 10

	maxUncompressed = 64 << 20
)

// Root is the path of the top directory. The other paths are relative to it, and have slashes.
const Root = "."

// Kind is what a path names.
type Kind byte

// The kinds. A file that has not been read is Binary.
const (
	Missing   Kind = 0
	Directory Kind = 'd'
	Symlink   Kind = 'l'
	Text      Kind = 't'
	Binary    Kind = 'b'
	SQLite    Kind = 's'
	// Other is a socket, a pipe or a device in the volume, or a path whose base is unknown.
	Other Kind = '?'
)

// IsFile reports whether the kind is that of a regular file.
func (k Kind) IsFile() bool { return k == Text || k == Binary || k == SQLite }

// Entry describes a path. The zero value is a missing path.
type Entry struct {
	Kind Kind
	// Digest covers a file's content or a symlink's target. It is empty if the file has not been read.
	Digest string
	Mode   fs.FileMode
	// Size and Modified, in Unix nanoseconds, show that a file is unchanged without reading it. Modified is 0 if it proves nothing.
	Size, Modified int64
	// Unlisted marks a directory whose entries the list omits.
	Unlisted bool
	// Origin is that of the last List that had the path locally.
	Origin string
}

// Equal reports whether two entries are known to have the same content.
func (e Entry) Equal(other Entry) bool {
	switch {
	case e.Kind.IsFile() && other.Kind.IsFile():
		return e.HasStampOf(other) || (e.Digest != "" && e.Digest == other.Digest)
	case e.Kind == Other:
		return false
	}
	return e.Kind == other.Kind && e.Digest == other.Digest
}

// HasStampOf reports whether two files have the same size and modification time.
func (e Entry) HasStampOf(other Entry) bool {
	return e.Modified != 0 && e.Modified == other.Modified && e.Size == other.Size
}

// List describes a local directory, or a single file as a directory's only entry.
type List struct {
	Entries map[string]Entry
	// Origin identifies the machine and the path. Another checkout may never have had the files that it lacks.
	Origin string
	// Time, in Unix nanoseconds, is the time of the list. An unlisted file that is older counts as unchanged.
	Time int64
	// Unreadable has the local paths that could not be read, which count as unchanged. It is not stored.
	Unreadable []string
}

// Lost returns the base of a copy that has no list, and that is from the given time.
func Lost(time int64) List {
	return List{Entries: map[string]Entry{Root: {Kind: Other, Unlisted: true}}, Time: time}
}

// omits reports whether a path is below an unlisted directory.
func (l List) omits(name string) bool {
	return slices.ContainsFunc(Parents(name), func(dir string) bool { return l.Entries[dir].Unlisted })
}

// Parents returns the directories above a path, from the nearest to Root.
func Parents(name string) (parents []string) {
	for name != Root {
		name = path.Dir(name)
		parents = append(parents, name)
	}
	return parents
}

// Limit returns a list with at most n entries. Each subdirectory gets an equal share of them, so that a huge subdirectory
// does not displace the others.
func (l List) Limit(n int) List {
	if len(l.Entries) <= n {
		return l
	}
	t := trimmer{all: l.Entries, kept: map[string]Entry{Root: l.Entries[Root]}, children: map[string][]string{}, sizes: map[string]int{}}
	for _, name := range slices.Sorted(maps.Keys(l.Entries)) {
		if name != Root {
			t.children[path.Dir(name)] = append(t.children[path.Dir(name)], name)
		}
		for _, dir := range Parents(name) {
			t.sizes[dir]++
		}
	}
	t.keep(Root, n-1)
	l.Entries = t.kept
	return l
}

type trimmer struct {
	all, kept map[string]Entry
	children  map[string][]string
	// sizes has the number of entries below each directory.
	sizes map[string]int
}

// keep lists at most budget entries below a directory, and returns their number.
func (t *trimmer) keep(dir string, budget int) int {
	children := t.children[dir]
	if len(children) > budget {
		entry := t.kept[dir]
		entry.Unlisted = true
		t.kept[dir] = entry
		return 0
	}
	slices.SortStableFunc(children, func(a, b string) int { return cmp.Compare(t.sizes[a], t.sizes[b]) })
	used := len(children)
	for i, child := range children {
		t.kept[child] = t.all[child]
		used += t.keep(child, (budget-used)/(len(children)-i))
	}
	return used
}

const (
	headerFormat = "v1 %q %d\n"
	entryFormat  = "%q %d %q %o %d %d %t %q\n"
)

// Encode returns the stored form of as many entries as the limits allow.
func (l List) Encode() []byte {
	for n := MaxEntries; ; n /= 2 {
		var stored bytes.Buffer
		text := gzip.NewWriter(&stored) // A Buffer accepts all writes.
		_, _ = fmt.Fprintf(text, headerFormat, l.Origin, l.Time)
		entries := l.Limit(n).Entries
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			e := entries[name]
			_, _ = fmt.Fprintf(text, entryFormat, name, e.Kind, e.Digest, uint32(e.Mode), e.Size, e.Modified, e.Unlisted, e.Origin)
		}
		_ = text.Close()
		if stored.Len() <= MaxBytes {
			return stored.Bytes()
		}
	}
}

// Decode reads the result of Encode.
func Decode(stored []byte) (List, error) {
	l := List{Entries: map[string]Entry{}}
	unpacked, err := gzip.NewReader(bytes.NewReader(stored))
	if err != nil {
		return l, err
	}
	text := bufio.NewReader(io.LimitReader(unpacked, maxUncompressed))
	if _, err := fmt.Fscanf(text, headerFormat, &l.Origin, &l.Time); err != nil {
		return l, fmt.Errorf("unknown format: %w", err)
	}
	for {
		if _, err := text.Peek(1); errors.Is(err, io.EOF) {
			return l, nil
		}
		var name string
		var e Entry
		_, err := fmt.Fscanf(text, entryFormat, &name, &e.Kind, &e.Digest, &e.Mode, &e.Size, &e.Modified, &e.Unlisted, &e.Origin)
		if err != nil {
			return l, err
		}
		if !isValid(name) {
			return l, fmt.Errorf("the path %q is not within the directory", name)
		}
		l.Entries[name] = e
	}
}

// isValid is fs.ValidPath for names that need not be UTF-8.
func isValid(name string) bool {
	return name == Root || (name != "" && path.Clean("/"+name) == "/"+name)
}
