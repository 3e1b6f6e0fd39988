package image

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// directories are the directories and symbolic links of a base, by relative path. A directory in a
// new layer replaces the base's owner and mode, and hides a link such as /bin -> usr/bin.
type directories map[string]*tar.Header

// readDirectories reads a tar archive, and passes the files of other types to visit.
func readDirectories(content io.Reader, visit func(name string, content io.Reader)) (directories, error) {
	dirs := directories{}
	for archive := tar.NewReader(content); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dirs, nil
		}
		if err != nil {
			return nil, err
		}
		if h.Typeflag == tar.TypeDir || h.Typeflag == tar.TypeSymlink {
			dirs[relative(h.Name)] = h
		} else {
			visit(relative(h.Name), archive)
		}
	}
}

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// resolve follows the base's symbolic links in the path of a directory.
func (d directories) resolve(dir string) (string, error) {
	resolved, links := "/", 0
	for rest := strings.Split(dir, "/"); len(rest) > 0; {
		next := path.Join(resolved, rest[0])
		rest = rest[1:]
		h := d[relative(next)]
		if h == nil || h.Typeflag != tar.TypeSymlink {
			resolved = next
			continue
		}
		links++
		if links > maxLinks {
			return "", fmt.Errorf("%s: too many levels of symbolic links in the base", dir)
		}
		if path.IsAbs(h.Linkname) {
			resolved = "/"
		}
		rest = append(strings.Split(h.Linkname, "/"), rest...)
	}
	return relative(resolved), nil
}

// layerWriter writes the archive of a new layer.
type layerWriter struct {
	*tar.Writer
	base    directories
	written map[string]bool
}

// place writes the parent directories of a file, and returns the file's name in the archive.
func (w layerWriter) place(file string) (string, error) {
	dir, err := w.base.resolve(path.Dir(file))
	if err != nil {
		return "", err
	}
	return path.Join(dir, path.Base(file)), w.mkdirAll(dir, 0)
}

// mkdirAll writes a resolved directory and its parents, each once. Mode 0 keeps the base's mode.
func (w layerWriter) mkdirAll(dir string, mode int64) error {
	if dir == "" || dir == "." || w.written[dir] {
		return nil
	}
	if err := w.mkdirAll(path.Dir(dir), 0); err != nil {
		return err
	}
	w.written[dir] = true
	header := &tar.Header{Typeflag: tar.TypeDir, Name: dir + "/", Mode: 0o755}
	if old := w.base[dir]; old != nil {
		header.Mode, header.Uid, header.Gid = old.Mode, old.Uid, old.Gid
	}
	header.Mode = cmp.Or(mode, header.Mode)
	return w.WriteHeader(header)
}

func relative(p string) string { return strings.TrimPrefix(path.Clean(p), "/") }
