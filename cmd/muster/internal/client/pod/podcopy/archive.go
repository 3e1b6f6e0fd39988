package podcopy

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

// pack writes a local file or directory as an archive whose top entry has a new name. It omits the recovery keys in
// a directory.
func (c Copier) pack(w io.Writer, source, name string) error {
	archive := tar.NewWriter(w)
	err := filepath.Walk(source, func(local string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		below, _ := filepath.Rel(source, local) // Both paths are absolute.
		entry := path.Join(name, filepath.ToSlash(below))
		if entry == "." || info.Mode()&fs.ModeSocket != 0 { // The destination keeps its mode, and tar has no sockets.
			return nil
		}
		switch {
		case !recoverykey.IsFile(local, info):
			return packEntry(archive, local, entry, info)
		case local == source || c.Warn == nil:
			return &recoverykey.Error{Path: local}
		}
		c.Warn(recoverykey.Omitted(local))
		return nil
	})
	if err != nil {
		return err
	}
	return archive.Close()
}

func packEntry(archive *tar.Writer, local, name string, info fs.FileInfo) error {
	target, _ := os.Readlink(local) // Only a symlink has a target.
	h, err := tar.FileInfoHeader(info, filepath.ToSlash(target))
	if err != nil {
		return err
	}
	h.Name = name
	h.ModTime = h.ModTime.Truncate(time.Second) // Rounding could give a time in the future.
	if !info.Mode().IsRegular() {
		return archive.WriteHeader(h)
	}
	content, err := os.Open(local)
	if err != nil {
		return err
	}
	defer content.Close()
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	_, err = io.CopyN(archive, content, h.Size)
	return err
}

// renamed reads a container's archive of the file top, or of the directory ".", and gives that entry a new name.
type renamed struct {
	*tar.Reader
	top, name string
}

// each calls do for every entry. It rejects entries that were not requested.
func (r *renamed) each(do func(*tar.Header) error) error {
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the container's archive: %w", err)
		}
		h.Name, err = r.rename(h.Name)
		if err == nil && h.Typeflag == tar.TypeLink {
			h.Linkname, err = r.rename(h.Linkname)
		}
		if err != nil {
			return err
		}
		if err := do(h); err != nil {
			return err
		}
	}
}

func (r *renamed) rename(entry string) (string, error) {
	entry = path.Clean(entry)
	if entry == r.top {
		return r.name, nil
	}
	hasOtherSeparator := filepath.ToSlash(entry) != entry
	if r.top != "." || !filepath.IsLocal(entry) || hasOtherSeparator {
		return "", fmt.Errorf("the container sent %.200q, which is outside the destination", entry)
	}
	return path.Join(r.name, entry), nil
}

func (r *renamed) writeTo(w io.Writer) error {
	archive := tar.NewWriter(w)
	err := r.each(func(h *tar.Header) error {
		h.Format = tar.FormatUnknown // The new name may need another format.
		if h.Typeflag == tar.TypeDir {
			h.Name += "/"
		}
		if err := archive.WriteHeader(h); err != nil {
			return err
		}
		_, err := io.Copy(archive, r)
		return err
	})
	if err != nil {
		return err
	}
	return archive.Close()
}
