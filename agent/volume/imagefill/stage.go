package imagefill

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// fewFiles is how many files are synced one by one. Syncing the file system also waits for all other pods' writes.
const fewFiles = 200

// stage makes a durable copy of source in the staging directory.
func (v volume) stage(ctx context.Context, source string, r Request) error {
	if err := v.checkSpace(ctx, source, r.Size); err != nil {
		return err
	}
	staging, err := createDir(v.File, v.staging)
	if err != nil {
		return err
	}
	defer staging.Close()
	target, err := createDir(staging, files)
	if err != nil {
		return err
	}
	defer target.Close()
	options := archive.Options{Level: archive.Baseline, Limit: r.Size}
	if r.NoPrivileges {
		options.Level = archive.Restricted
	}
	summary, err := copyTree(ctx, source, pathOf(target), options)
	if err != nil {
		return err
	}
	if r.FSGroup != nil {
		if err := safedir.SetGroup(pathOf(target), int(*r.FSGroup)); err != nil {
			return fmt.Errorf("apply fsGroup: %w", err)
		}
	}
	if summary.Files > fewFiles {
		return os.NewSyscallError("syncfs", unix.Syncfs(v.fd()))
	}
	return filetree.Walk(ctx, pathOf(target), syncFile)
}

// checkSpace keeps every retry from filling the volume or the disk before it fails.
func (v volume) checkSpace(ctx context.Context, source string, size int64) error {
	needed, err := safedir.UsageContext(ctx, source)
	if err != nil {
		return err
	}
	if size > 0 && needed.Bytes > size {
		return fmt.Errorf("the files need %s, and the volume's size is %s: expand the PVC, and recreate the pod",
			volumebinding.Bytes(needed.Bytes), volumebinding.Bytes(size))
	}
	var st unix.Statfs_t
	if err := unix.Fstatfs(v.fd(), &st); err != nil {
		return os.NewSyscallError("statfs", err)
	}
	if free := int64(st.Bavail) * st.Bsize; st.Blocks > 0 && needed.Bytes > free { // Some file systems report no size.
		return fmt.Errorf("the files need %s, and only %s are free: expand the volume, or free up space on its disk",
			volumebinding.Bytes(needed.Bytes), volumebinding.Bytes(free))
	}
	return nil
}

func createDir(parent *os.File, name string) (*os.File, error) {
	if err := unix.Mkdirat(int(parent.Fd()), name, 0o700); err != nil {
		return nil, &os.PathError{Op: "mkdir", Path: name, Err: err}
	}
	return openDir(parent, name)
}

// Replace recreates dir with the image's files at path, for a VOLUME that lasts only as long as its container. The copy is
// neither staged nor synced. Like the container's root, it keeps device files and all attributes.
func Replace(ctx context.Context, dir string, image Image, path string) error {
	if err := safedir.Remove(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	source, err := image.directory(path)
	if err != nil || source == "" {
		return err
	}
	_, err = copyTree(ctx, source, dir, archive.Options{Level: archive.Privileged})
	return err
}

// copyTree uses an archive, so that the rules of an import apply: those for symlinks, sizes and Pod Security.
func copyTree(ctx context.Context, from, to string, options archive.Options) (archive.Summary, error) {
	in, out := io.Pipe()
	var packing sync.WaitGroup
	defer packing.Wait()
	defer in.Close()
	packing.Go(func() {
		_, err := archive.Pack(ctx, out, from, options.Level)
		if err == nil {
			err = archive.End(out)
		}
		out.CloseWithError(err)
	})
	return archive.Unpack(ctx, in, to, options)
}

func syncFile(e filetree.Entry, open func() (*os.File, error)) error {
	if !e.HasContent() {
		return nil
	}
	f, err := open()
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}
