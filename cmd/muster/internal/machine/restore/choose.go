package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// locate splits the location into a destination and, if it names one, a file.
func (r *Restore) locate() (err error) {
	if storage.IsS3(r.Location) {
		location := r.Location
		r.named = strings.Count(location, "/") > 2 && strings.HasSuffix(location, ".age")
		if r.named {
			r.name = path.Base(location)
			location = strings.TrimSuffix(location, "/"+r.name)
		}
		r.place, err = r.Bucket(location)
		return err
	}
	info, err := os.Stat(r.Location)
	if err != nil {
		return fmt.Errorf("--restore: %w: give s3://BUCKET/PREFIX, or a directory or a file on this computer", err)
	}
	r.place.Location, err = filepath.Abs(r.Location)
	r.named = !info.IsDir()
	if r.named {
		r.name = filepath.Base(r.place.Location)
		r.place.Location = filepath.Dir(r.place.Location)
	}
	return err
}

// url returns the value of --restore for a file of the destination.
func (r *Restore) url(name string) string {
	return strings.TrimSuffix(r.place.Location, "/") + "/" + name
}

func (r *Restore) open(ctx context.Context, name string) (io.ReadCloser, error) {
	place, err := storage.New(r.place)
	if err != nil {
		return nil, err
	}
	return place.Open(ctx, name)
}

func (r *Restore) source(ctx context.Context, name string) backup.Source {
	_, byServer := backup.ParseName(name)
	return backup.Source{
		Name: r.url(name), Keys: r.keys(), Encrypted: byServer || len(r.Keys) > 0,
		Open: func() (io.ReadCloser, error) { return r.open(ctx, name) },
	}
}

func (r *Restore) describe(ctx context.Context, name string) (*backup.Contents, error) {
	return r.read(r.source(ctx, name))
}

const keyRemedy = "set --key-file to the file that `muster backup setup` or `muster backup key` saved for that cluster"

// choose selects the named backup, or else the newest that is intact and that the keys open.
func (r *Restore) choose(ctx context.Context) (err error) {
	if r.named {
		r.contents, err = r.describe(ctx, r.name)
		if isLocked(err) {
			return fmt.Errorf("%w: %s", err, keyRemedy)
		}
		return err
	}
	all, err := r.listNewestFirst(ctx)
	if err != nil {
		return err
	}
	var locked []backup.Name
	for _, name := range all {
		r.name = name.String()
		r.contents, err = r.describe(ctx, r.name)
		switch {
		case isLocked(err):
			locked = append(locked, name)
		case errors.Is(err, backup.ErrDamaged):
			r.warn("skipping a damaged backup: %v", err)
		case err != nil:
			return err
		default:
			return errors.Join(r.checkLocked(name, locked), r.checkRivals(ctx, name, all))
		}
	}
	if len(locked) == 0 {
		return fmt.Errorf("all backups in %s are damaged", r.place.Location)
	}
	return fmt.Errorf("no recovery key opens any of the %d backups in %s: %s", len(locked), r.place.Location, keyRemedy)
}

func isLocked(err error) bool {
	_, locked := errors.AsType[*backup.KeyError](err)
	return locked
}

func (r *Restore) listNewestFirst(ctx context.Context) (all []backup.Name, err error) {
	place, err := storage.New(r.place)
	if err != nil {
		return nil, err
	}
	files, err := place.List(ctx, backup.IsClusterBackup)
	if err != nil {
		return nil, fmt.Errorf("list backups in %s: %w", r.place.Location, err)
	}
	for _, file := range files {
		name, _ := backup.ParseName(file.Name)
		all = append(all, name)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no backups: give the lost cluster's destination, with its prefix", r.place.Location)
	}
	slices.SortStableFunc(all, func(a, b backup.Name) int { return b.Time.Compare(a.Time) })
	sources := make([]backup.Source, len(all))
	for i, name := range all {
		sources[i] = r.source(ctx, name.String())
	}
	backup.SortByRevision(sources)
	for i, source := range sources {
		all[i], _ = backup.ParseName(path.Base(source.Name))
	}
	return all, nil
}

// checkLocked keeps an outdated key file from silently restoring old data. locked are the newer backups.
func (r *Restore) checkLocked(chosen backup.Name, locked []backup.Name) error {
	for _, newer := range locked {
		if newer.Cluster == chosen.Cluster {
			return fmt.Errorf("the cluster's newest backup, of %s, needs a newer recovery key: use the file from `muster rotate recovery-key`. "+
				"To accept the backup of %s instead, use --restore %s", instant.Format(newer.Time.Local()), instant.Format(chosen.Time.Local()), r.url(r.name))
		}
	}
	if len(locked) > 0 {
		r.warn("skipping %d newer backups of other clusters, which the recovery key does not open", len(locked))
	}
	return nil
}

// checkRivals rejects a backup that may be a test copy's. A copy has the original's keys, and runs at the same time.
func (r *Restore) checkRivals(ctx context.Context, chosen backup.Name, all []backup.Name) error {
	var began time.Time
	for _, name := range all {
		if name.Cluster == chosen.Cluster {
			began = name.Time
		}
	}
	seen := map[string]bool{chosen.Cluster: true}
	for _, name := range all {
		if seen[name.Cluster] || !name.Time.After(began) {
			continue
		}
		seen[name.Cluster] = true
		rival, err := r.describe(ctx, name.String())
		switch {
		case isLocked(err), errors.Is(err, backup.ErrDamaged):
		case err != nil:
			return err
		case !slices.Contains(rival.Ancestors, r.contents.Cluster):
			return fmt.Errorf("two clusters with this recovery key ran at the same time, so one may be a test copy. Choose a backup:\n"+
				"  --restore %s\n  --restore %s", r.url(r.name), r.url(name.String()))
		}
	}
	return nil
}

// findData looks for the volumes' snapshots alongside the backup. A saved file is elsewhere than its volumes' bucket.
func (r *Restore) findData(ctx context.Context) (err error) {
	r.data = r.place
	r.missing, err = lacking(ctx, r.data, r.contents.Volumes)
	inBucket := slices.IndexFunc(r.missing, func(v backup.Volume) bool { return storage.IsS3(v.Location) })
	if err != nil || inBucket < 0 || storage.IsS3(r.place.Location) || len(r.missing) < len(r.contents.Volumes) {
		return err
	}
	location := r.missing[inBucket].Location
	bucket, err := r.Bucket(location)
	if err != nil {
		r.warn("the data of the volumes is in %s: %v", location, err)
		return nil
	}
	r.data = bucket
	r.missing, err = lacking(ctx, r.data, r.contents.Volumes)
	return err
}

// lacking returns the volumes whose snapshots are not in a destination.
func lacking(ctx context.Context, destination storage.Config, volumes []backup.Volume) (missing []backup.Volume, err error) {
	tree, err := openTree(destination)
	if err != nil {
		return nil, err
	}
	defer tree.Close()
	for _, v := range volumes {
		err := fs.ErrNotExist
		if v.Snapshot != "" && v.Password != "" {
			_, err = tree.Load(ctx, snapshotFile(v), 0, 0)
		}
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, v)
		} else if err != nil {
			return nil, fmt.Errorf("read the backup of %s: %w", v.Title(), err)
		}
	}
	return missing, nil
}

func snapshotFile(v backup.Volume) string { return path.Join(v.Repository, "snapshots", v.Snapshot) }

func openTree(destination storage.Config) (storage.Tree, error) {
	place, err := storage.New(destination)
	if err != nil {
		return nil, err
	}
	return place.Tree()
}
