// Package podcopy copies files between this machine and a container, with the path rules of `docker cp`. It does not
// trust what the container or its node sends.
package podcopy

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/pkg/archive/compression"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
	"github.com/musterhq/muster/internal/text/printable"
)

// Stream is the local path that stands for a tar archive on standard input or output.
const Stream = "-"

// Copier copies to and from one container.
type Copier struct {
	// Run is podexec.Container.Run.
	Run func(ctx context.Context, command []string, s podexec.Streams) error
	In  io.Reader
	Out io.Writer
	// Warn reports an omitted file. If it is nil, such a file is an error.
	Warn func(text string)
	// NeedsTar runs sh and tar in the container, because the agent cannot perform the file operations.
	NeedsTar bool
	// KeepOwners is --archive. FollowLink copies the target of a source that is a symlink.
	KeepOwners, FollowLink bool
}

func (c Copier) files() containerfiles.Files { return containerfiles.Files{Run: c.Run} }

// Upload copies a local path into the container.
func (c Copier) Upload(ctx context.Context, source, destination string) error {
	to, err := c.statRemote(ctx, destination, true)
	if err != nil {
		return err
	}
	if source == Stream {
		if to.kind != directory {
			return fmt.Errorf("%s must be a directory to receive an archive", destination)
		}
		return c.uploadStream(ctx, to.resolved)
	}
	from, err := statLocal(source, c.FollowLink)
	if err != nil {
		return err
	}
	dir, name, err := place(from, to)
	if err != nil {
		return err
	}
	return pipe(
		func(w io.Writer) error { return c.pack(w, filepath.FromSlash(from.resolved), name) },
		func(r io.Reader) error { return c.unpackRemote(ctx, dir, r) })
}

// uploadStream also accepts a compressed archive, as Docker does.
func (c Copier) uploadStream(ctx context.Context, dir string) error {
	archive, err := compression.DecompressStream(c.In)
	if err != nil {
		return fmt.Errorf("read the archive: %w", err)
	}
	defer archive.Close()
	return c.unpackRemote(ctx, dir, archive)
}

func (c Copier) unpackRemote(ctx context.Context, dir string, archive io.Reader) error {
	if !c.NeedsTar {
		options := agentexec.WriteOptions{Owner: agentexec.ArchiveOwner}
		if c.KeepOwners { // Docker does this, although its manual describes the opposite.
			options.Owner = agentexec.NonRootUser
		}
		return c.files().Write(ctx, dir, archive, options)
	}
	owners := "-o"
	if c.KeepOwners {
		owners = "--numeric-owner"
	}
	return c.run(ctx, archive, io.Discard, "tar", "-x", "-p", owners, "-f", "-", "-C", dir)
}

// Download copies a path of the container to this machine.
func (c Copier) Download(ctx context.Context, source, destination string) error {
	from, err := c.statRemote(ctx, source, c.FollowLink)
	if err != nil {
		return err
	}
	to := location{kind: directory}
	if destination != Stream {
		to, err = statLocal(destination, true)
	}
	if err != nil {
		return err
	}
	dir, name, err := place(from, to)
	if err != nil {
		return err
	}
	parent, top := path.Split(from.resolved)
	if from.kind == directory {
		parent = from.resolved
		top = ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	produce := func(w io.Writer) error {
		if c.NeedsTar {
			return c.run(ctx, nil, w, "tar", "-c", "-f", "-", "-C", parent, "./"+top)
		}
		return c.files().Read(ctx, from.resolved, w)
	}
	return pipe(produce, func(r io.Reader) (err error) {
		archive := &renamed{Reader: tar.NewReader(r), top: path.Clean(top), name: name}
		if destination == Stream {
			err = archive.writeTo(c.Out)
		} else {
			err = unpack(archive, filepath.FromSlash(dir), c.KeepOwners)
		}
		if err != nil {
			cancel()
			return err
		}
		_, err = io.Copy(io.Discard, r) // The archive's padding follows.
		return err
	})
}

// pipe connects a producer with a consumer, and returns the error that came first.
func pipe(produce func(io.Writer) error, consume func(io.Reader) error) error {
	r, w := io.Pipe()
	results := make(chan error, 2)
	go func() {
		err := produce(w)
		if errors.Is(err, io.ErrClosedPipe) { // The consumer has the result.
			err = nil
		}
		results <- err
		_ = w.Close()
	}()
	results <- consume(r)
	_ = r.Close()
	return cmp.Or(<-results, <-results)
}

// run returns an error with the command's standard error.
func (c Copier) run(ctx context.Context, in io.Reader, out io.Writer, command ...string) error {
	var messages head
	err := c.Run(ctx, command, podexec.Streams{In: in, Out: out, Err: &messages})
	status, hasExited := errors.AsType[podexec.ExitStatus](err)
	switch {
	case status == podexec.NotFound:
		return fmt.Errorf("the container has no %s, which a copy needs: for a volume's files, use `muster volume export` or "+
			"`muster volume import`, and for other files, `kubectl debug --target`", command[0])
	case hasExited:
		text := strings.Join(strings.Fields(messages.kept.String()), " ")
		return fmt.Errorf("the copy failed in the container: %s", printable.Escape(cmp.Or(text, status.Error())))
	}
	return err
}

// maxHead is enough for a path, in bytes.
const maxHead = 8 << 10

// head keeps the beginning of an output.
type head struct{ kept bytes.Buffer }

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	h.kept.Write(p[:min(len(p), maxHead-h.kept.Len())])
	return len(p), nil
}
