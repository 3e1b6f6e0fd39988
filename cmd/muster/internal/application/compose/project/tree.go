package project

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

// ErrTooLarge means that a file or directory exceeds the limits of ReadTree.
var ErrTooLarge = errors.New("it has more than 1 MiB or 500 files")

// The limits of a Secret, and of the list of its files in a pod.
const (
	maxTreeBytes   = 1 << 20
	maxTreeEntries = 500
)

// File is a regular file of the project.
type File struct {
	// Path is relative to the tree and has slashes. It is empty if the tree is the file itself.
	Path    string
	Content []byte
	Mode    fs.FileMode
	// Owner is UID:GID if other users cannot read the file, and otherwise empty.
	Owner string
	// LocalOwner is UID:GID on Linux, and otherwise empty.
	LocalOwner string
}

// Stat is os.Stat, but a path that leads through a dangling symlink is an error instead of missing. The symlink's
// target may be on a disk that is not mounted.
func Stat(name string) (fs.FileInfo, error) {
	info, err := os.Stat(name)
	if !errors.Is(err, fs.ErrNotExist) {
		return info, err
	}
	for at := name; at != filepath.Dir(at); at = filepath.Dir(at) {
		target, notLink := os.Readlink(at)
		_, broken := os.Stat(at)
		if notLink == nil && broken != nil {
			return nil, fmt.Errorf("%s is a symlink to %s, which does not exist", display(at), target)
		}
	}
	return nil, err
}

// Stat is the function Stat for a path that the project may read.
func (p *Project) Stat(name string) (fs.FileInfo, error) {
	if err := p.Check(name); err != nil {
		return nil, err
	}
	return Stat(name)
}

// ReadTree returns a file, or the files below a directory in lexical order. It follows symlinks.
func (p *Project) ReadTree(root string) ([]File, error) {
	files, _, err := p.ReadMounted(root)
	return files, err
}

// ReadMounted is like ReadTree, and also returns the paths of the recovery keys, which both omit from a directory. If root
// is such a key, the error is a recoverykey.Error.
func (p *Project) ReadMounted(root string) (files []File, keys []string, err error) {
	var size int64
	var entries int
	var visit func(relative string) error
	visit = func(relative string) error {
		name := filepath.Join(root, relative)
		if err := p.Check(name); err != nil {
			return err
		}
		info, err := os.Stat(name)
		if errors.Is(err, fs.ErrNotExist) && relative != "" {
			return nil // A dangling symlink has no content.
		}
		if err != nil {
			return err
		}
		if recoverykey.IsFile(name, info) {
			if relative == "" {
				return &recoverykey.Error{Path: display(name)}
			}
			keys = append(keys, display(name))
			return nil
		}
		entries++
		exceedsSize := !info.IsDir() && size+info.Size() > maxTreeBytes
		if entries > maxTreeEntries || exceedsSize {
			return ErrTooLarge
		}
		if info.Mode().IsRegular() {
			size += info.Size()
			content, err := os.ReadFile(name)
			mode, owner := permissions(info)
			files = append(files, File{Path: relative, Content: content, Mode: mode, Owner: owner, LocalOwner: ownerOf(info)})
			return err
		}
		if !info.IsDir() {
			return fmt.Errorf("%s is neither a regular file nor a directory", display(name))
		}
		children, err := os.ReadDir(name)
		if err != nil {
			return err
		}
		for _, entry := range children {
			if err := visit(path.Join(relative, entry.Name())); err != nil {
				return err
			}
		}
		return nil
	}
	err = visit("")
	return files, keys, err
}

// permissions returns what a container sees of a bind mount. Docker Desktop lets every user read the files.
func permissions(info fs.FileInfo) (mode fs.FileMode, owner string) {
	mode = info.Mode().Perm()
	switch {
	case runtime.GOOS == "windows":
		return 0o755, ""
	case runtime.GOOS != "linux" || mode&0o004 != 0:
		return mode | 0o444, ""
	}
	return mode, ownerOf(info)
}
