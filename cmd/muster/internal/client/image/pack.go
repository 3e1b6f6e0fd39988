package image

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/linux/durable"
)

// Spec describes an image to build.
type Spec struct {
	// Name and tag, e.g. jwilder/whoami:latest.
	Name string
	// Base is the archive of an image or of a root file system to build on; empty for none. The new
	// image inherits a base image's platform and configuration.
	Base string
	// Files are "source:/target" pairs. Each file keeps its source's permissions.
	Files []string
	// Links are "/link=target".
	Links []string
	// Dirs are created world-writable, like /tmp.
	Dirs       []string
	Entrypoint []string
	// User is the user that containers run as, such as "1000" or "app:staff". Empty means the base's user, or
	// root.
	User     string
	Command  []string
	Env      []string
	Platform v1.Platform
}

// Pack builds an image and writes it as an archive for `docker load` or `muster image load`. The result is
// reproducible.
func Pack(spec Spec, output string) error {
	tag, err := name.NewTag(spec.Name)
	if err != nil {
		return fmt.Errorf("pack image: %w", err)
	}
	base, err := openBase(spec.Base, spec.Platform)
	if err != nil {
		return fmt.Errorf("read base %s: %w", spec.Base, err)
	}
	defer func() { _ = base.close() }()
	image, err := base.extend(spec)
	if err != nil {
		return fmt.Errorf("pack image %s: %w", spec.Name, err)
	}
	if err := writeArchive(output, tag, image); err != nil {
		return fmt.Errorf("write image archive: %w", err)
	}
	return nil
}

var archiveSignature = durable.Signature{Type: "tar archive", Text: "ustar", Offset: 257}

// writeArchive replaces output only when the new archive is complete, because output may be the base image.
func writeArchive(output string, tag name.Tag, image v1.Image) error {
	if info, err := os.Stat(output); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return tarball.WriteToFile(output, tag, image) // a pipe, such as /dev/stdout
	}
	if err := archiveSignature.CheckReplace(output); err != nil {
		return err
	}
	temporary := output + ".tmp"
	if err := tarball.WriteToFile(temporary, tag, image); err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return durable.RenameNoSync(temporary, output)
}

// layer returns a layer that is regenerated from the files on every read, so it needs neither memory nor disk
// space.
func (s Spec) layer(base directories) (v1.Layer, error) {
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		reader, writer := io.Pipe()
		go func() { _ = writer.CloseWithError(s.write(writer, base)) }() // ends when the reader is closed
		return reader, nil
	})
}

// write writes the layer's archive.
func (s Spec) write(to io.Writer, base directories) error {
	archive := layerWriter{tar.NewWriter(to), base, map[string]bool{}}
	for _, dir := range s.Dirs {
		dir, err := base.resolve(dir)
		if err != nil {
			return err
		}
		if err := archive.mkdirAll(dir, 0o1777); err != nil {
			return err
		}
	}
	for _, file := range s.Files {
		drive := filepath.VolumeName(file) // "C:" on Windows
		source, target, ok := strings.Cut(file[len(drive):], ":")
		if !ok {
			return fmt.Errorf("file %q: must have the form SOURCE:/TARGET", file)
		}
		target, err := archive.place(target)
		if err != nil {
			return err
		}
		if err := addFile(archive.Writer, drive+source, target); err != nil {
			return err
		}
	}
	for _, link := range slices.Sorted(slices.Values(s.Links)) {
		from, to, ok := strings.Cut(link, "=")
		if !ok {
			return fmt.Errorf("link %q: must have the form /LINK=TARGET", link)
		}
		from, err := archive.place(from)
		if err != nil {
			return err
		}
		if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: from, Linkname: to, Mode: 0o777}); err != nil {
			return err
		}
	}
	return archive.Close()
}

func addFile(archive *tar.Writer, source, target string) error {
	f, err := os.Open(source)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New(source + " is not a regular file")
	}
	if recoverykey.IsFile(source, info) {
		return &recoverykey.Error{Path: source}
	}
	// Omit the time and the owner, so that the image is reproducible.
	mode := int64(info.Mode().Perm())
	if runtime.GOOS == "windows" { // It has no executable bit.
		mode = 0o755
	}
	if info.Mode()&os.ModeSetuid != 0 {
		mode |= 0o4000
	}
	header := &tar.Header{Typeflag: tar.TypeReg, Name: target, Mode: mode, Size: info.Size()}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.Copy(archive, f)
	return err
}
