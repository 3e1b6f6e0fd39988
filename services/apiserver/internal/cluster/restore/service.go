package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

// maxSearched is how many backups are read in search of a namespace or a PVC.
const maxSearched = 10

type report = volumev1.RestoreNamespaceResponse

// The states of a report.
const (
	selected  = volumev1.RestoreNamespaceResponse_STATE_SELECTED
	created   = volumev1.RestoreNamespaceResponse_STATE_CREATED
	exists    = volumev1.RestoreNamespaceResponse_STATE_EXISTS
	failed    = volumev1.RestoreNamespaceResponse_STATE_FAILED
	waiting   = volumev1.RestoreNamespaceResponse_STATE_WAITING
	restoring = volumev1.RestoreNamespaceResponse_STATE_RESTORING
	restored  = volumev1.RestoreNamespaceResponse_STATE_RESTORED
)

// RestoreNamespace implements RestoreService.
func (s *Service) RestoreNamespace(r *volumev1.RestoreNamespaceRequest, stream grpc.ServerStreamingServer[report]) (err error) {
	ctx, method := stream.Context(), volumev1.RestoreService_RestoreNamespace_FullMethodName
	query := url.Values{} // It omits the keys.
	for name, value := range map[string]string{"namespace": r.GetNamespace(), "pvc": r.GetClaim(), "into": r.GetTargetNamespace(), "as": r.GetTargetClaim(), "from": r.GetBackup()} {
		if value != "" {
			query.Set(name, fmt.Sprintf("%.253s", value))
		}
	}
	done := s.config.Audit(ctx, audit.Call{Request: auth.Request{Verb: "post", Path: method}, URI: method + "?" + query.Encode()})
	defer func() { done(err) }()
	switch {
	case r.GetNamespace() == "", r.GetTargetClaim() != "" && r.GetClaim() == "":
		return status.Error(codes.InvalidArgument, "namespace is required, and target_claim requires claim")
	case s.replica.Store().View().Level() < level:
		return status.Errorf(codes.FailedPrecondition, "restoring into a running cluster requires feature level %d: upgrade all servers, and run `muster members raise-level`", level)
	}
	n, err := s.read(ctx, r)
	if err != nil {
		return err
	}
	user, _ := access.UserFrom(ctx)
	s.config.Logger.Info("restoring from a backup", "file", n.file, "namespace", r.GetNamespace(), "claim", r.GetClaim(), "into", n.into, "caller", user.Name)
	n.send = stream.Send
	if err := n.restore(ctx); err != nil {
		return err
	}
	return s.follow(ctx, n.requested, stream.Send)
}

// read takes what a call needs from the newest backup that has it.
func (s *Service) read(ctx context.Context, r *volumev1.RestoreNamespaceRequest) (*namespace, error) {
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	files, err := s.backups(ctx, r)
	if err != nil {
		return nil, err
	}
	var locked error
	searched := 0
	for _, file := range files {
		if searched == maxSearched {
			break
		}
		view, summary, err := backup.Load(file)
		if errors.As(err, new(*backup.KeyError)) { // Another cluster shares the destination, or used it earlier.
			locked = cmp.Or(locked, fmt.Errorf("%w: set --key-file to the recovery key of the cluster that wrote it", err))
			continue
		} else if err != nil {
			return nil, status.Errorf(codes.FailedPrecondition, "%v; choose another backup with --from", err)
		}
		searched++
		n := &namespace{Service: s, file: file.Name, taken: summary.Time, as: r.GetTargetClaim(), into: cmp.Or(r.GetTargetNamespace(), r.GetNamespace())}
		if found, err := n.extract(view, summary.Server, r.GetNamespace(), r.GetClaim()); found || err != nil {
			return n, err
		}
	}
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
		return nil, status.Error(codes.FailedPrecondition, locked.Error())
	case locked != nil:
		missing += "; also, " + locked.Error()
	}
	return nil, status.Error(codes.NotFound, missing)
}

// backups returns the requested backup, or else all automatic backups, newest first.
func (s *Service) backups(ctx context.Context, r *volumev1.RestoreNamespaceRequest) (files []backup.Source, err error) {
	keys := slices.Clone(s.config.Keys(s.replica.Store().View()))
	for _, key := range r.GetKeys() {
		keys = append(keys, backup.Key(key))
	}
	destinations, unread := s.destinations()
	where, newest, hidden := []string{}, map[string]storage.Storage{}, false
	for _, destination := range slices.Backward(destinations) {
		found, err := destination.List(ctx, func(name string) bool {
			_, automatic := backup.ParseName(name)
			return r.GetBackup() == "" && automatic || r.GetBackup() != "" && name == path.Base(r.GetBackup())
		})
		if where = append(where, destination.Location()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			// The destination that the server was restored from has only older backups.
			unread, hidden = errors.Join(unread, err), hidden || destination == s.config.Destination
		}
		for _, f := range found {
			newest[f.Name] = destination
		}
	}
	for name, destination := range newest {
		files = append(files, backup.Source{Name: name, Keys: keys, Encrypted: true, Open: func() (io.ReadCloser, error) { return destination.Open(ctx, name) }})
	}
	slices.SortFunc(files, func(a, b backup.Source) int { return strings.Compare(b.Name, a.Name) })
	switch {
	case unread != nil && len(files) == 0, hidden && r.GetBackup() == "":
		return nil, status.Errorf(codes.FailedPrecondition, "list the backups: %v", unread)
	case len(files) == 0:
		return nil, status.Errorf(codes.NotFound, "server %s has %s in %s: `muster backup list` shows the backups; copy one from another server's directory",
			s.config.Name, strings.TrimSpace("no backup "+r.GetBackup()), strings.Join(where, " or "))
	}
	return files, nil
}
