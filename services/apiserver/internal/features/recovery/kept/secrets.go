package kept

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// pause separates the passes over the table.
	pause = time.Second
	// maxOperations limits one transaction.
	maxOperations = 1000
	timeout       = 10 * time.Second
)

// Replica is the replicated state. It is called from any goroutine. Apply and Read block until the cluster responds or ctx ends.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
	IsLeader() bool
	Store() *state.Store
}

// Secrets reads, maintains and erases what Witness has written. Its methods may be called from any goroutine.
type Secrets struct {
	// Name of this server.
	Name       string
	Replica    Replica
	Authorizer *auth.Authorizer
	// Audit begins an entry of the audit log, and returns the function that completes it.
	Audit  func(context.Context, audit.Call) func(error)
	Logger *slog.Logger
}

// Deleted returns a deleted Secret with its values. It returns nil if they are not kept, and Forbidden if the caller in ctx
// may not get them.
func (s *Secrets) Deleted(ctx context.Context, secret metav1.Object) (*corev1.Secret, error) {
	return s.read(ctx, deleted, secret, func(record) bool { return true })
}

// Replaced is like Deleted, for the values that the undo with an ID has replaced.
func (s *Secrets) Replaced(ctx context.Context, secret metav1.Object, id uint64) (*corev1.Secret, error) {
	return s.read(ctx, replaced, secret, func(r record) bool { return r.number < id && id < r.entry.CreateRevision })
}

// read needs no linearizable read, because the caller has found the deletion in this server's history.
func (s *Secrets) read(ctx context.Context, k kind, of metav1.Object, matches func(record) bool) (*corev1.Secret, error) {
	for r := range records(s.Replica.Store().View(), of.GetNamespace(), fmt.Sprintf("%s/%s/%s/", k, of.GetName(), of.GetUID())) {
		if !matches(r) {
			continue
		}
		request := auth.Request{Verb: "get", Resource: corev1.Resource("secrets"), Namespace: of.GetNamespace(), Name: r.name}
		done := s.Audit(ctx, audit.Call{Request: request, URI: "/muster.undo.v1.UndoService/Plan", Version: "v1"})
		request.User, _ = access.UserFrom(ctx)
		err := s.authorize(request, r)
		done(err)
		if err != nil {
			return nil, err
		}
		secret := &corev1.Secret{}
		return secret, secret.Unmarshal(r.entry.Value())
	}
	return nil, nil
}

// authorize applies a namespace's RoleBindings only to its own records, and not to those of an earlier namespace of its name.
func (s *Secrets) authorize(request auth.Request, r record) error {
	if err := s.Authorizer.Authorize(request); err != nil {
		return err
	}
	// This view is at least as new as the RoleBindings were.
	if created, exists := createdAt(s.Replica.Store().View(), request.Namespace); exists && created < r.entry.CreateRevision {
		return nil
	}
	request.Namespace = ""
	return s.Authorizer.Authorize(request)
}

// Forget erases what is kept of a Secret or of a namespace since a revision. It ignores other resources. The caller authorizes.
func (s *Secrets) Forget(ctx context.Context, namespace, resource, name string, from uint64) error {
	if resource != "secrets" && resource != "namespaces" {
		return nil
	}
	return s.erase(ctx, func(view state.View) []record {
		return slices.DeleteFunc(slices.Collect(records(view, namespace, "")), func(r record) bool {
			return r.entry.CreateRevision < from || (resource == "secrets" && (r.kind == claim || r.name != name))
		})
	})
}

// Purge erases the Secrets that belong to the data of a trash entry. The caller authorizes.
func (s *Secrets) Purge(ctx context.Context, e *trashv1.Entry) error {
	namespace := e.GetClaim().GetNamespace()
	if namespace == "" {
		return nil
	}
	return s.erase(ctx, func(view state.View) []record {
		all := slices.Collect(records(view, namespace, ""))
		if created, exists := createdAt(view, namespace); exists {
			all = slices.DeleteFunc(all, func(r record) bool { return r.entry.CreateRevision < created != e.GetEarlierNamespace() })
		}
		return belongingTo(e, all)
	})
}

func belongingTo(e *trashv1.Entry, all []record) []record {
	switch e.GetReason() {
	case trashv1.Reason_REASON_OVERWRITTEN:
		return slices.DeleteFunc(all, func(r record) bool { return r.kind != replaced || !r.isNear(e.GetTime().AsTime()) })
	case trashv1.Reason_REASON_DELETED:
		isOwn := func(r record) bool { return r.kind == claim && string(r.uid) == e.GetClaim().GetUid() }
		own := slices.DeleteFunc(slices.Clone(all), func(r record) bool { return !isOwn(r) })
		secrets := slices.DeleteFunc(all, func(r record) bool {
			return r.kind != deleted || !slices.ContainsFunc(own, func(c record) bool { return r.isNear(c.time) })
		})
		return append(secrets, own...) // After a failure, these still lead to the remaining Secrets.
	}
	return nil
}

func (s *Secrets) erase(ctx context.Context, choose func(state.View) []record) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	view, err := s.Replica.Read(ctx)
	if err != nil {
		return fmt.Errorf("erase kept Secrets: %w", err)
	}
	for chunk := range slices.Chunk(choose(view), maxOperations) {
		tx := &storev1.Transaction{}
		for _, r := range chunk {
			tx.Operations = append(tx.Operations, edit{entry: r.entry}.operation())
		}
		if _, err := s.Replica.Apply(ctx, tx); err != nil {
			return fmt.Errorf("erase kept Secrets: %w", err)
		}
	}
	return nil
}

// Run maintains the table while this server is the leader, until ctx ends. The other servers decide too, so that a new leader
// continues without another change.
func (s *Secrets) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		view := s.Replica.Store().View()
		edits := tidy(view)
		if len(edits) == 0 {
			s.Replica.Store().WaitChange(ctx, table, view.Revision())
		} else if s.Replica.IsLeader() {
			if err := s.apply(ctx, edits); err != nil && ctx.Err() == nil {
				s.Logger.Warn("updating the retention of kept Secrets failed", "server", s.Name, "error", err)
			}
		}
		wait.Sleep(ctx, pause)
	}
	return nil
}

// apply leaves a transaction whose precondition has failed to the next pass.
func (s *Secrets) apply(ctx context.Context, edits []edit) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for len(edits) > 0 {
		tx := &storev1.Transaction{}
		for size := 0; len(edits) > 0 && len(tx.Operations) < maxOperations && size < maxTransactionBytes; edits = edits[1:] {
			op := edits[0].operation()
			tx.Operations = append(tx.Operations, op)
			size += len(op.GetValue())
		}
		if _, err := s.Replica.Apply(ctx, tx); err != nil {
			return err
		}
	}
	return nil
}

func (e edit) operation() *storev1.Operation {
	key := &storev1.Key{Resource: table, Namespace: e.entry.Key.Namespace, Name: e.entry.Key.Name}
	if e.expires == 0 {
		return &storev1.Operation{Key: key, Action: storev1.Action_ACTION_DELETE}
	}
	return &storev1.Operation{
		Key: key, Action: storev1.Action_ACTION_PUT, Value: e.entry.Value(), ExpiresUnix: e.expires,
		Precondition: storev1.Precondition_PRECONDITION_REVISION, Revision: e.entry.ModRevision,
	}
}
