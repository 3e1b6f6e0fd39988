// Package containerfiles reads and writes the files of a container. The agent performs the operations, so the image needs
// no programs. They need the permission to exec.
//
// An operation runs as root if the user may create pods in the namespace and Pod Security admits root there. Otherwise
// it has the permissions of the container's user.
package containerfiles

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
	"github.com/musterhq/muster/internal/text/printable"
)

// ErrUnsupported means that the container runs in a sandbox such as gVisor.
var ErrUnsupported = errors.New("the node cannot access the files of this container")

// Files are the files of one container. Paths are absolute in the container. Symlinks in their directories are followed.
type Files struct {
	// Run is podexec.Container.Run. Tests use filestest.Directory.
	Run func(ctx context.Context, command []string, s podexec.Streams) error
}

// Of returns the files of a container.
func Of(c podexec.Container) Files { return Files{Run: c.Run} }

// Stat describes each path, in the same order. A path that does not exist has the type agentexec.Missing.
func (f Files) Stat(ctx context.Context, paths []string, o agentexec.StatOptions) ([]agentexec.Info, error) {
	if len(paths) == 0 {
		return nil, nil
	}
	out := &head{limit: len(paths) * maxInfo}
	if err := f.run(ctx, agentexec.FileRequest{Operation: agentexec.Stat, Stat: o}, list(paths), out); err != nil {
		return nil, err
	}
	infos := make([]agentexec.Info, len(paths))
	decoder := json.NewDecoder(&out.kept)
	for i := range infos {
		if err := decoder.Decode(&infos[i]); err != nil {
			return nil, fmt.Errorf("decode the description of %s: %w", paths[i], err)
		}
	}
	return infos, nil
}

// Read writes a path to archive in the tar format. The top entry is "." for a directory, and otherwise has the last
// element of the path. Devices, sockets and pipes are omitted.
func (f Files) Read(ctx context.Context, path string, archive io.Writer) error {
	return f.run(ctx, agentexec.FileRequest{Operation: agentexec.Read, Path: path}, nil, archive)
}

// Write unpacks a tar archive with relative names into an existing directory, and creates missing directories below it.
// Each file is replaced atomically, unless it is a mount point or the options say otherwise. A directory and a file
// never replace each other.
func (f Files) Write(ctx context.Context, dir string, archive io.Reader, o agentexec.WriteOptions) error {
	return f.run(ctx, agentexec.FileRequest{Operation: agentexec.Write, Path: dir, Write: o}, archive, io.Discard)
}

// Remove removes files, symlinks and empty directories, in the given order. It skips missing paths, and directories that
// are not empty.
func (f Files) Remove(ctx context.Context, paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	return f.run(ctx, agentexec.FileRequest{Operation: agentexec.Remove}, list(paths), io.Discard)
}

func list(paths []string) io.Reader { return strings.NewReader(strings.Join(paths, "\x00") + "\x00") }

func (f Files) run(ctx context.Context, r agentexec.FileRequest, in io.Reader, out io.Writer) error {
	messages := &head{limit: maxInfo}
	err := f.Run(ctx, agentexec.Request{Files: &r}.Encode(), podexec.Streams{In: in, Out: out, Err: messages})
	status, hasExited := errors.AsType[podexec.ExitStatus](err)
	switch {
	case status == podexec.NotFound, status == agentexec.Unsupported:
		return ErrUnsupported
	case hasExited:
		return errors.New(printable.Escape(cmp.Or(strings.TrimSpace(messages.kept.String()), status.Error())))
	}
	return err
}

// maxInfo is enough for the description of a path, or for a message, in bytes.
const maxInfo = 64 << 10

// head keeps the beginning of an output.
type head struct {
	kept  bytes.Buffer
	limit int
}

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	h.kept.Write(p[:min(len(p), h.limit-h.kept.Len())])
	return len(p), nil
}
