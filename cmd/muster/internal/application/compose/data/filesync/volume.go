package filesync

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/threeway"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// statBatch is the number of paths in one request.
const statBatch = 2000

// Volume is a PVC in a running container.
type Volume struct {
	containerfiles.Files
	// Dir is the mount path of the whole PVC.
	Dir string
	// Mounted has the paths in the PVC that pods mount separately. Such a file must keep its inode.
	Mounted []string
	// Users are the services that run with the PVC.
	Users []string
}

func (v *Volume) path(entry string) string { return path.Join(v.Dir, entry) }

// remote has the volume's files, by entry.
type remote map[string]agentexec.Info

// stat describes the changed paths and their parents.
func (v *Volume) stat(ctx context.Context, changes []threeway.Change) (remote, error) {
	found := remote{}
	for _, c := range changes {
		for _, name := range append(threeway.Parents(c.Path), c.Path) {
			found[name] = agentexec.Info{}
		}
	}
	for names := range slices.Chunk(slices.Sorted(maps.Keys(found)), statBatch) {
		var paths []string
		for _, name := range names {
			paths = append(paths, v.path(name))
		}
		infos, err := v.Stat(ctx, paths, agentexec.StatOptions{})
		if err != nil {
			return nil, err
		}
		for i, info := range infos {
			found[names[i]] = info
		}
	}
	found[threeway.Root] = asDirectory(found[threeway.Root]) // A mount path can be a symlink in the image.
	return found, nil
}

func asDirectory(info agentexec.Info) agentexec.Info {
	info.Type = agentexec.Directory
	return info
}

func (r remote) entries() map[string]threeway.Entry {
	entries := map[string]threeway.Entry{}
	for name, info := range r {
		entries[name] = entryOf(info)
	}
	return entries
}

func entryOf(info agentexec.Info) threeway.Entry {
	switch info.Type {
	case agentexec.Missing:
		return threeway.Entry{}
	case agentexec.Directory:
		return threeway.Entry{Kind: threeway.Directory, Mode: info.Mode}
	case agentexec.Symlink:
		return threeway.Entry{Kind: threeway.Symlink, Digest: digestOf(info.Target)}
	case agentexec.File:
		digest := info.SHA256[:min(len(info.SHA256), digestLength)]
		return threeway.Entry{Kind: threeway.Binary, Digest: digest, Mode: info.Mode, Size: info.Size}
	default:
		return threeway.Entry{Kind: threeway.Other}
	}
}

// save copies the volume's version of a file to a local path.
func (v *Volume) save(ctx context.Context, entry, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	read := func(archive io.Writer) error { return v.Read(ctx, v.path(entry), archive) }
	err = pipe(read, func(archive io.Reader) error {
		files := tar.NewReader(archive)
		if _, err := files.Next(); err != nil {
			return err
		}
		if _, err := io.Copy(file, files); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, archive)
		return err
	})
	return errors.Join(err, file.Sync(), file.Close())
}

// pipe connects two functions, and prefers the producer's error.
func pipe(produce func(io.Writer) error, consume func(io.Reader) error) error {
	from, to := io.Pipe()
	produced := make(chan error, 1)
	go func() {
		err := produce(to)
		_ = to.CloseWithError(err)
		produced <- err
	}()
	err := consume(from)
	_ = from.Close()
	if cause := <-produced; cause != nil && (err == nil || !errors.Is(cause, io.ErrClosedPipe)) {
		return cause
	}
	return err
}

// transfer performs changes in a volume.
type transfer struct {
	*Volume
	local  *tree
	remote remote
}

// run removes before it writes, so that a journal never meets another version of its database.
func (t transfer) run(ctx context.Context, changes []threeway.Change) error {
	var removed []string
	batches := map[agentexec.WriteOptions][]threeway.Change{}
	for _, c := range t.withParents(changes) {
		present := entryOf(t.remote[c.Path]).Kind
		changesKind := present != c.Local.Kind && (!present.IsFile() || !c.Local.Kind.IsFile())
		if present != threeway.Missing && changesKind {
			removed = append(removed, t.path(c.Path))
			t.remote[c.Path] = agentexec.Info{Type: agentexec.Missing}
		}
		if !c.IsDeletion() {
			options := t.options(c.Path)
			batches[options] = append(batches[options], c)
		}
	}
	slices.Reverse(removed)
	if err := t.Remove(ctx, removed); err != nil {
		return err
	}
	for options, batch := range batches { // A new directory is in the same batch as its entries.
		pack := func(archive io.Writer) error { return t.pack(batch, archive) }
		if err := pipe(pack, func(archive io.Reader) error { return t.Write(ctx, "/", archive, options) }); err != nil {
			return err
		}
	}
	return nil
}

// withParents sorts the changes, and adds the directories that they need and that the volume lacks.
func (t transfer) withParents(changes []threeway.Change) []threeway.Change {
	all := map[string]threeway.Change{}
	for _, c := range changes {
		for _, dir := range threeway.Parents(c.Path) {
			if _, isListed := all[dir]; !isListed && !c.IsDeletion() && t.remote[dir].Type == agentexec.Missing {
				all[dir] = threeway.Change{Path: dir, Local: t.local.Entries[dir]}
			}
		}
		all[c.Path] = c
	}
	var sorted []threeway.Change
	for _, name := range slices.Sorted(maps.Keys(all)) {
		sorted = append(sorted, all[name])
	}
	return sorted
}

func (t transfer) options(name string) agentexec.WriteOptions {
	if t.remote[name].Type == agentexec.Missing {
		return agentexec.WriteOptions{Owner: agentexec.NonRootUser}
	}
	return agentexec.WriteOptions{Owner: agentexec.ArchiveOwner, InPlace: slices.Contains(t.Mounted, name)}
}

func (t transfer) pack(changes []threeway.Change, to io.Writer) error {
	archive := tar.NewWriter(to)
	for _, c := range changes {
		if err := t.packEntry(archive, c); err != nil {
			return fmt.Errorf("send %s: %w", t.local.display(c.Path), err)
		}
	}
	return archive.Close()
}

func (t transfer) packEntry(archive *tar.Writer, c threeway.Change) error {
	source := t.local.local(c.Path)
	info, err := os.Lstat(source)
	if err != nil {
		return err
	}
	target, _ := os.Readlink(source) // Only a symlink has a target.
	header, err := tar.FileInfoHeader(info, filepath.ToSlash(target))
	if err != nil {
		return err
	}
	t.setAttributes(header, c)
	if err := archive.WriteHeader(header); err != nil || !info.Mode().IsRegular() {
		return err
	}
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.CopyN(archive, file, header.Size)
	return err
}

// setAttributes keeps the owner of a replaced file. If the container starts as root, a new file gets the owner of its directory,
// which a service that drops its privileges has chosen. In a directory of root, the file keeps its local owner, as in Docker.
func (t transfer) setAttributes(header *tar.Header, c threeway.Change) {
	header.Name = t.path(c.Path)[1:] // Write would ignore the mode of its own destination.
	header.Uname = ""
	header.Gname = ""
	header.Mode = int64(c.Local.Mode)
	if t.local.Source.Origin != "" { // A checkout has fixed times, from which a web server would derive the same ETag.
		header.ModTime = time.Now()
	}
	model := t.remote[c.Path]
	isNew := model.Type == agentexec.Missing
	if !isNew && !c.Chmod {
		header.Mode = int64(model.Mode)
	}
	for _, dir := range threeway.Parents(c.Path) {
		if model.Type == agentexec.Missing {
			model = t.remote[dir]
		}
	}
	if !isNew || model.UID != 0 || t.local.Source.Origin != "" {
		header.Uid = model.UID
		header.Gid = model.GID
	}
}
