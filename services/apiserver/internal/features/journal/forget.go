package journal

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/validation"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/journal/record"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/transaction"
)

const (
	// tombstoneDays is the lifetime of a tombstone, and maxTombstones their limit in each namespace.
	tombstoneDays = 400
	maxTombstones = 1000
	// maxName limits an object's name, in bytes.
	maxName = 1024
	// eraseTimeout is how long Forget waits for the servers to rewrite their files.
	eraseTimeout = 20 * time.Second
)

// Forget implements HistoryService.
func (j *Journal) Forget(ctx context.Context, r *historyv1.ForgetRequest) (*historyv1.ForgetResponse, error) {
	stone := record.Tombstone{Namespace: r.GetNamespace(), Resource: r.GetResource(), Name: r.GetName()}
	if stone.Resource == record.Namespaces {
		stone.Namespace = stone.Name
	}
	out, needs := &historyv1.ForgetResponse{}, permission("delete", stone.Namespace)
	err := j.serve(ctx, historyv1.HistoryService_Forget_FullMethodName, stone.Resource+"/"+stone.Name, needs, func(c *caller) error {
		if err := j.checkTombstone(c, stone); err != nil {
			return err
		}
		stone.From, stone.Kind = c.first, record.KindOf(stone.Resource, j.config.Kinds, c.view)
		if erase := j.config.Forgotten; erase != nil {
			if err := erase(ctx, stone.Namespace, stone.Resource, stone.Name, stone.From); err != nil {
				return status.Errorf(codes.Unavailable, "the request may not have been stored; repeat it: %v", err)
			}
		}
		revision, err := j.storeTombstone(ctx, c, stone)
		if err != nil {
			return status.Errorf(codes.Unavailable, "the request may not have been stored; repeat it: %v", err)
		}
		out.PendingServers, err = j.eraseEverywhere(ctx, revision)
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (j *Journal) checkTombstone(c *caller, t record.Tombstone) error {
	badNamespace := t.Namespace != "" && len(validation.IsDNS1123Label(t.Namespace)) > 0
	badResource := len(validation.IsDNS1123Subdomain(t.Resource)) > 0
	badName := t.Name == "" || len(t.Name) > maxName || strings.Contains(t.Name, "\x00")
	if badNamespace || badResource || badName {
		return status.Error(codes.InvalidArgument, "name an object by its namespace, its resource (such as deployments.apps) and its name")
	}
	if k, ok := j.config.Kinds.ByStoreResource(t.Resource); ok && t.Resource != record.Namespaces && k.Namespaced != (t.Namespace != "") {
		return status.Errorf(codes.InvalidArgument, "set the namespace if, and only if, %s are namespaced", t.Resource)
	}
	return j.locked(func() error {
		if j.tombstones.Count[t.Namespace] >= maxTombstones {
			return status.Errorf(codes.ResourceExhausted, "the limit of %d forgotten objects per namespace within %d days is reached: "+
				"to erase all history, restart all servers with --history-days 0", maxTombstones, tombstoneDays)
		}
		return nil
	})
}

func (j *Journal) storeTombstone(ctx context.Context, c *caller, t record.Tombstone) (uint64, error) {
	draft, key := &transaction.Draft{View: c.view}, t.Key()
	objects.Attribute(ctx, draft)
	tx := draft.Transaction(nil)
	tx.Operations = []*storev1.Operation{{
		Key: &storev1.Key{Resource: key.Resource, Name: key.Name}, Action: storev1.Action_ACTION_PUT,
		ExpiresUnix: time.Now().Add(tombstoneDays * day).Unix(),
	}}
	result, err := j.config.Replica.Apply(ctx, tx)
	return result.GetRevision(), err
}

// eraseEverywhere returns the servers that do not confirm that they have erased what was forgotten.
func (j *Journal) eraseEverywhere(ctx context.Context, revision uint64) (pending []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, eraseTimeout)
	defer cancel()
	peers, err := j.config.Replica.Peers()
	if err != nil {
		return nil, errStopped
	}
	failed := make(chan string, len(peers)+1)
	var erasing sync.WaitGroup
	for name, conn := range peers {
		erasing.Go(func() {
			_, err := historyv1.NewJournalServiceClient(conn).Erase(ctx, &historyv1.EraseRequest{Revision: revision})
			if err != nil && status.Code(err) != codes.Unimplemented { // A disabled journal has no files.
				failed <- name
			}
		})
	}
	if j.erase(ctx, revision) != nil {
		failed <- j.config.Name
	}
	erasing.Wait()
	close(failed)
	for name := range failed {
		pending = append(pending, name)
	}
	slices.Sort(pending)
	return pending, nil
}
