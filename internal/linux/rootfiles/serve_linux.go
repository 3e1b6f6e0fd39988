package rootfiles

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// bufferSize is the size of a message on an exec stream, in bytes.
const bufferSize = 32 << 10

// Serve performs an operation with its input and output. It notices the end of ctx between two reads.
func (r *Root) Serve(ctx context.Context, request agentexec.FileRequest, in io.Reader, out io.Writer) error {
	buffered := bufio.NewWriterSize(out, bufferSize)
	in = reader{ctx, in}
	var err error
	switch request.Operation {
	case agentexec.Stat:
		err = eachPath(in, func(name string) error {
			info, err := r.stat(ctx, name, request.Stat)
			if err != nil {
				return failure("stat", name, err)
			}
			return json.NewEncoder(buffered).Encode(info)
		})
	case agentexec.Read:
		err = r.read(ctx, request.Path, buffered)
	case agentexec.Write:
		err = r.write(request.Path, in, request.Write)
	case agentexec.Remove:
		err = eachPath(in, func(name string) error { return failure("remove", name, r.remove(name)) })
	}
	if err != nil {
		return err
	}
	return buffered.Flush()
}

// ReadFile returns the first limit bytes of a regular file.
func (r *Root) ReadFile(name string, limit int64) ([]byte, error) {
	n, _, err := r.resolve(name, true)
	if err != nil {
		return nil, failure("read", name, err)
	}
	defer n.close()
	content, err := n.open(unix.O_RDONLY)
	if err != nil {
		return nil, failure("read", name, err)
	}
	defer content.Close()
	return io.ReadAll(io.LimitReader(content, limit))
}

// reader fails once its context has ended.
type reader struct {
	ctx  context.Context
	from io.Reader
}

// Read implements io.Reader.
func (r reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.from.Read(p)
}

// eachPath rejects a path without its NUL, because the beginning of a path can name another file.
func eachPath(in io.Reader, do func(name string) error) error {
	paths := bufio.NewReaderSize(in, bufferSize)
	for {
		name, err := paths.ReadSlice(0)
		if errors.Is(err, io.EOF) && len(name) == 0 {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the list of paths: %w", err)
		}
		if err := do(string(name[:len(name)-1])); err != nil {
			return err
		}
	}
}

func (r *Root) stat(ctx context.Context, name string, o agentexec.StatOptions) (agentexec.Info, error) {
	n, missing, err := r.resolve(name, o.Follow)
	if isMissing(err) {
		return agentexec.Info{Type: agentexec.Missing, Resolved: missing}, nil
	}
	if err != nil {
		return agentexec.Info{}, err
	}
	defer n.close()
	info, err := n.describe()
	if info.Type == agentexec.File && !o.NoDigest {
		info.SHA256, err = n.digest(ctx)
	}
	return info, err
}

func (n *node) describe() (info agentexec.Info, err error) {
	info = agentexec.Info{Type: agentexec.Special, Resolved: n.path, Mode: fs.FileMode(n.stat.Mode).Perm()}
	info.UID, info.GID = n.owner()
	switch {
	case n.is(unix.S_IFDIR):
		info.Type = agentexec.Directory
	case n.isKernel:
	case n.is(unix.S_IFREG):
		info.Type = agentexec.File
		info.Size = n.stat.Size
	case n.is(unix.S_IFLNK):
		info.Type = agentexec.Symlink
		info.Target, err = n.readlink()
	}
	return info, err
}

func (n *node) digest(ctx context.Context) (string, error) {
	content, err := n.open(unix.O_RDONLY)
	if err != nil {
		return "", err
	}
	defer content.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, reader{ctx, content})
	return hex.EncodeToString(sum.Sum(nil)), err
}

func (r *Root) remove(name string) error {
	parent, last := path.Split(path.Join("/", name))
	if last == "" {
		return unix.EBUSY
	}
	dir, err := r.directory(parent)
	if err == nil {
		defer dir.close()
		err = dir.unlink(last)
	}
	if isMissing(err) || errors.Is(err, unix.ENOTEMPTY) {
		return nil
	}
	return err
}

func (n *node) unlink(name string) error {
	target, err := n.child(name)
	if err != nil {
		return err
	}
	defer target.close()
	if err := n.permitReplacing(target); err != nil {
		return err
	}
	if target.is(unix.S_IFDIR) {
		return unix.Unlinkat(n.fd, name, unix.AT_REMOVEDIR)
	}
	return unix.Unlinkat(n.fd, name, 0)
}

var errSpecial = errors.New("devices, sockets and pipes cannot be replaced or removed")

// permitReplacing checks a change to an entry of the directory. existing may be nil.
func (n *node) permitReplacing(existing *node) error {
	switch {
	case existing == nil:
	case !existing.is(unix.S_IFREG) && !existing.is(unix.S_IFDIR) && !existing.is(unix.S_IFLNK):
		return errSpecial
	case existing.isForeign() && n.stat.Mode&unix.S_ISVTX != 0:
		return unix.EPERM
	}
	return n.permit(unix.W_OK | unix.X_OK)
}
