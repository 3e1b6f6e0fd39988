package rootfiles

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/agentexec"
)

// These limits keep a container from filling the agent's memory.
const (
	// batchSize is the number of a directory's names that are read at a time.
	batchSize = 256
	// maxLinkBytes is the total size of the names that are kept for hard links. Additional links become copies.
	maxLinkBytes = 4 << 20
)

// allModeBits are the permissions with the setuid, setgid and sticky bits.
const allModeBits = 0o7777

type inode struct{ device, number uint64 }

// packer writes an archive.
type packer struct {
	archive *tar.Writer
	// links has the first name of each file with several names.
	links     map[inode]string
	linkBytes int
}

func (r *Root) read(ctx context.Context, name string, out io.Writer) error {
	n, _, err := r.resolve(name, false)
	if err != nil {
		return failure("read", name, err)
	}
	defer n.close()
	top := path.Base(n.path)
	if n.is(unix.S_IFDIR) {
		top = "."
	}
	p := &packer{archive: tar.NewWriter(out), links: map[inode]string{}}
	if err := p.add(ctx, n, top); err != nil {
		return failure("read", n.path, err)
	}
	return p.archive.Close()
}

func (p *packer) add(ctx context.Context, n *node, name string) error {
	info, err := n.describe()
	if err != nil {
		return err
	}
	h := &tar.Header{
		Name:    name,
		Mode:    int64(n.stat.Mode & allModeBits),
		Uid:     info.UID,
		Gid:     info.GID,
		ModTime: time.Unix(n.stat.Mtim.Unix()).Truncate(time.Second),
	}
	switch info.Type {
	case agentexec.File:
		return p.addFile(ctx, n, h)
	case agentexec.Directory:
		return p.addDirectory(ctx, n, h)
	case agentexec.Symlink:
		h.Typeflag = tar.TypeSymlink
		h.Linkname = info.Target
		return p.archive.WriteHeader(h)
	default:
		return nil
	}
}

func (p *packer) addFile(ctx context.Context, n *node, h *tar.Header) error {
	id := inode{n.stat.Dev, n.stat.Ino}
	if first, seen := p.links[id]; seen {
		h.Typeflag = tar.TypeLink
		h.Linkname = first
		return p.archive.WriteHeader(h)
	}
	if n.stat.Nlink > 1 && p.linkBytes < maxLinkBytes {
		p.links[id] = h.Name
		p.linkBytes += len(h.Name)
	}
	content, err := n.open(unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer content.Close()
	h.Typeflag = tar.TypeReg
	h.Size = n.stat.Size
	if err := p.archive.WriteHeader(h); err != nil {
		return err
	}
	_, err = io.CopyN(p.archive, reader{ctx, content}, h.Size)
	if errors.Is(err, io.EOF) {
		return errors.New("the file shrank while it was read")
	}
	return err
}

// addDirectory adds the mount point of a kernel file system as an empty directory.
func (p *packer) addDirectory(ctx context.Context, n *node, h *tar.Header) error {
	if strings.Count(h.Name, "/") > maxDepth {
		return unix.ENAMETOOLONG
	}
	h.Typeflag = tar.TypeDir
	h.Name += "/"
	if err := p.archive.WriteHeader(h); err != nil || n.isKernel {
		return err
	}
	list, err := n.open(unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer list.Close()
	for ctx.Err() == nil {
		names, err := list.Readdirnames(batchSize)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := p.addChildren(ctx, n, h.Name, names); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (p *packer) addChildren(ctx context.Context, dir *node, prefix string, names []string) error {
	slices.Sort(names)
	for _, name := range names {
		child, err := dir.child(name)
		if isMissing(err) { // The container has just removed it.
			continue
		}
		if err == nil {
			err = p.add(ctx, child, path.Join(prefix, name))
			child.close()
		}
		if err != nil {
			return failure("read", path.Join(dir.path, name), err)
		}
	}
	return nil
}
