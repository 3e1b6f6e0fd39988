package fetch

import (
	"bytes"
	"strconv"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/checkout"
)

// listing collects a commit's entries. It applies the limits again before any file is written, because a small pack
// can name one tree or blob any number of times.
type listing struct {
	objects *store
	entries []checkout.Entry
	size    int64
}

// subtree is a directory that has not been listed yet.
type subtree struct {
	path string
	id   plumbing.Hash
}

func (l *listing) addTree(prefix string, id plumbing.Hash) error {
	o, err := l.objects.find(plumbing.TreeObject, id)
	if err != nil {
		return err
	}
	content, err := l.objects.read(o)
	if err != nil {
		return err
	}
	subtrees, err := l.addEntries(prefix, content)
	if err != nil {
		return err
	}
	for _, tree := range subtrees {
		if err := l.addTree(tree.path+"/", tree.id); err != nil {
			return err
		}
	}
	return nil
}

// addEntries parses a sequence of "MODE NAME\x00ID".
func (l *listing) addEntries(prefix string, content []byte) ([]subtree, error) {
	const idSize = len(plumbing.Hash{})
	var subtrees []subtree
	for len(content) > 0 {
		label, rest, _ := bytes.Cut(content, []byte{0})
		mode, name, _ := bytes.Cut(label, []byte(" "))
		kind, valid := parseMode(string(mode))
		if !valid || len(rest) < idSize || bytes.ContainsRune(name, '/') {
			return nil, errCorrupt("a tree has an invalid entry")
		}
		path := prefix + string(name)
		id := plumbing.Hash(rest[:idSize])
		content = rest[idSize:]
		if err := l.add(checkout.Entry{Path: path, Kind: kind}, id); err != nil {
			return nil, err
		}
		if kind == checkout.Directory {
			subtrees = append(subtrees, subtree{path, id})
		}
	}
	return subtrees, nil
}

func (l *listing) add(entry checkout.Entry, id plumbing.Hash) error {
	limits := l.objects.limits
	if len(l.entries) == limits.Files {
		return limits.errFiles()
	}
	if len(entry.Path) > checkout.MaxPath {
		return &checkout.Error{Path: oneLine(entry.Path, maxSubject), Reason: checkout.InvalidPath}
	}
	if entry.Kind != checkout.Directory && entry.Kind != checkout.Gitlink {
		blob, err := l.objects.find(plumbing.BlobObject, id)
		if err != nil {
			return err
		}
		l.size += blob.size
		entry.Read = func() ([]byte, error) { return l.objects.read(blob) }
	}
	if l.size > limits.Expanded {
		return limits.errExpanded()
	}
	l.entries = append(l.entries, entry)
	return nil
}

// parseMode ignores all permissions except the owner's executable bit, as Git does.
func parseMode(octal string) (kind checkout.Kind, valid bool) {
	const typeBits = 0o170000
	mode, err := strconv.ParseUint(octal, 8, 32)
	if err != nil {
		return 0, false
	}
	switch filemode.FileMode(mode) & typeBits {
	case filemode.Dir:
		return checkout.Directory, true
	case filemode.Symlink:
		return checkout.Symlink, true
	case filemode.Submodule:
		return checkout.Gitlink, true
	case filemode.Regular & typeBits:
		if mode&0o100 != 0 {
			return checkout.Executable, true
		}
		return checkout.File, true
	default:
		return 0, false
	}
}
