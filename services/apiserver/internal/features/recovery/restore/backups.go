package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

// maxSearched is how many backups are read in search of a namespace and its volumes.
const maxSearched = 50

// patientList limits the listing of the backups for a restore.
const patientList = time.Minute

// read takes what a call needs from the backups.
func (s *Service) read(ctx context.Context, r *volumev1.RestoreNamespaceRequest) (*namespace, error) {
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	files, err := s.backups(ctx, r, patientList)
	if err != nil {
		return nil, err
	}
	if r.GetBackup() == "" {
		files = slices.DeleteFunc(files, func(file backup.Source) bool { return !backup.IsClusterBackup(file.Name) })
	}
	if len(files) == 0 {
		return nil, status.Error(codes.NotFound, "the destination has only the restore points of updates: `muster restore NAME --list` shows them")
	}
	backup.SortByRevision(files)
	var locked error
	n := s.newNamespace(r)
	searched := 0
	for _, file := range files {
		if searched == maxSearched || ctx.Err() != nil {
			break
		}
		view, summary, err := backup.Load(file)
		switch {
		case errors.As(err, new(*backup.KeyError)): // Another cluster shares the destination, or used it earlier.
			locked = cmp.Or(locked, fmt.Errorf("%w: set --key-file to the recovery key of the cluster that wrote it", err))
			continue
		case err != nil && slices.ContainsFunc(n.saved.Backups, plan.Backup.Usable):
			n.unread = cmp.Or(n.unread, err)
		case err != nil:
			return nil, status.Errorf(codes.FailedPrecondition, "%v; choose another backup with --from", err)
		default:
			if err := n.extract(view, file.Name, summary); err != nil {
				return nil, err
			}
		}
		searched++
	}
	if ctx.Err() != nil {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if !n.found {
		return nil, notInBackups(r, files, searched, locked)
	}
	return n, nil
}

// notInBackups returns the error for a namespace or PVC that no searched backup has. locked is why a backup could not be
// decrypted, or nil.
func notInBackups(r *volumev1.RestoreNamespaceRequest, files []backup.Source, searched int, locked error) error {
	what := "namespace " + r.GetNamespace()
	if r.GetClaim() != "" {
		what = "PVC " + r.GetNamespace() + "/" + r.GetClaim()
	}
	where := fmt.Sprintf("the newest backups (%d searched)", searched)
	if r.GetBackup() != "" {
		where = files[0].Name
	}
	missing := what + " is not in " + where + ": check the name, or choose a backup with --from"
	switch {
	case searched == 0:
		return status.Error(codes.FailedPrecondition, locked.Error())
	case locked != nil:
		missing += "; also, " + locked.Error()
	}
	return status.Error(codes.NotFound, missing)
}

// backups returns the requested backup, or else all automatic backups, newest first.
func (s *Service) backups(ctx context.Context, r *volumev1.RestoreNamespaceRequest, listTimeout time.Duration) ([]backup.Source, error) {
	listing, cancel := context.WithTimeoutCause(ctx, listTimeout, fmt.Errorf("the destination has not responded within %v", listTimeout))
	defer cancel()
	lineage := s.lineage(r)
	wanted := func(name string) bool {
		if r.GetBackup() != "" {
			return name == path.Base(r.GetBackup())
		}
		_, automatic := backup.ParseName(name)
		return automatic
	}
	location := r.GetBackup()[:max(0, strings.LastIndex(r.GetBackup(), "/"))]
	destinations, unread := s.destinations(location)
	var locations []string
	byName := map[string]storage.Storage{}
	ownUnread := false
	for _, destination := range slices.Backward(destinations) {
		found, err := destination.List(listing, wanted)
		locations = append(locations, destination.Location())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			unread = errors.Join(unread, err)
			// The destination that the server was restored from has only older backups.
			ownUnread = ownUnread || destination == s.ownDestination()
		}
		for _, f := range found {
			byName[f.Name] = destination
		}
	}
	var files []backup.Source
	for name, destination := range byName {
		open := func() (io.ReadCloser, error) { return destination.Open(ctx, name) }
		files = append(files, backup.Source{Name: name, Keys: lineage.keysFor(name), Encrypted: true, Open: open})
	}
	slices.SortFunc(files, func(a, b backup.Source) int { return lineage.compare(a.Name, b.Name) })
	switch {
	case unread != nil && len(files) == 0, ownUnread && r.GetBackup() == "":
		return nil, status.Errorf(codes.FailedPrecondition, "list the backups: %v", unread)
	case len(files) == 0:
		return nil, status.Errorf(codes.NotFound,
			"server %s has %s in %s: `muster backup list` shows the backups; copy one from another server's directory",
			s.config.Name, strings.TrimSpace("no backup "+r.GetBackup()), strings.Join(locations, " or "))
	}
	return files, nil
}
