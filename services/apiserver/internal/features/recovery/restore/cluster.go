package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/restic"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Cluster restores the data of a whole cluster, before its first server starts.
type Cluster struct {
	// From is the destination that holds the backups of the volumes.
	From storage.Config
	// NewMachines deletes all Nodes.
	NewMachines bool
	// Out receives the report.
	Out io.Writer
	// Lost, if set, learns the title of each volume that should be in the backup, and whose data stays on the old machines.
	Lost func(title string)
}

func (c Cluster) reportLost(title string) {
	if c.NewMachines && c.Lost != nil {
		c.Lost(title)
	}
}

// Preparer returns the backup.Founder.Prepare of a server. Data that cannot be restored is reported, and is no
// error: the nodes may still have it.
func (c Cluster) Preparer(ctx context.Context, server, dataDir string) func(state.View, *state.Store, *backup.Summary) error {
	return func(before state.View, store *state.Store, saved *backup.Summary) error {
		return c.prepare(asServer(ctx, server), store, server, dataDir, backup.Volumes(before, saved.Server))
	}
}

func (c Cluster) prepare(ctx context.Context, store *state.Store, server, dataDir string, data map[string]backup.Volume) error {
	service, err := objects.New(objects.Config{Kinds: catalog.New(registry.Options{}), Replica: offline{store}})
	if err != nil {
		return err
	}
	w := writer{objects: service, replica: offline{store}}
	if err := c.undeleteInUse(ctx, w); err != nil {
		return fmt.Errorf("keep the deleted volumes that are in use: %w", err)
	}
	lacking, err := c.requestVolumes(ctx, w, server, data)
	if err != nil {
		return fmt.Errorf("prepare the volumes: %w", err)
	}
	defer func() { c.warnOfMissing(lacking) }()
	if err := c.expectHostPaths(ctx, w, data); err != nil {
		return fmt.Errorf("record the host paths that had data: %w", err)
	}
	if c.NewMachines {
		if err := c.deleteNodes(ctx, w); err != nil {
			return fmt.Errorf("delete the old Nodes: %w", err)
		}
	} else if err := w.markNodes(ctx); err != nil {
		return fmt.Errorf("record the restore on the Nodes: %w", err)
	}
	if len(data) == 0 {
		c.report("the backup has no volume data and no images: load the images of the built-in registry again with `muster image load`")
		if len(Pinned(store.View())) == 0 {
			return nil
		}
	}
	from, err := storage.New(c.From)
	if err == nil {
		err = saveOrigin(dataDir, from.Location(), c.From.S3)
	}
	if err != nil {
		return fmt.Errorf("record the backup's destination: %w", err)
	}
	lacking = append(lacking, c.checkSnapshots(ctx, from, store.View())...)
	if images, ok := data[backup.RegistryHandle]; ok {
		c.report("restoring the images of the built-in registry")
		if err := restoreImages(ctx, from, images, dataDir); err != nil {
			c.report("warning: the images were not restored. Restore again, or load them with `muster image load`: %v", err)
		}
	}
	return ctx.Err()
}

func (c Cluster) report(format string, args ...any) { _, _ = fmt.Fprintf(c.Out, format+"\n", args...) }

// markNodes lets each agent tell a volume that the backup lacks from a deleted volume, whose standby copy it removes.
func (w writer) markNodes(ctx context.Context) error {
	view := w.replica.Store().View()
	for node := range stored.List[corev1.Node](view, "nodes", "") {
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, localvolume.AnnotationRestored, time.Now().UTC().Format(time.RFC3339))
		put, err := stored.Rewrite(view, "nodes", node)
		if err == nil {
			err = w.apply(ctx, put)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteNodes leaves the pods and volumes to the scheduler.
func (c Cluster) deleteNodes(ctx context.Context, w writer) error {
	store := w.replica.Store()
	for node := range stored.List[corev1.Node](store.View(), "nodes", "") {
		if _, err := w.objects.Transact(ctx, w.remove(node), false); err != nil {
			return err
		}
	}
	for pod := range stored.List[corev1.Pod](store.View(), "pods", "") {
		if err := w.reschedule(ctx, pod); err != nil {
			c.report("warning: a pod will not run: %v", err)
		}
	}
	for r := range requests(store.View()) {
		next := decide(store.View(), r, time.Now())
		if next.action != replace {
			continue
		}
		if err := w.replace(ctx, store.View(), r, next); err != nil {
			return err
		}
	}
	return nil
}

// checkSnapshots reports the requests whose data cannot be read, and returns their titles.
func (c Cluster) checkSnapshots(ctx context.Context, from storage.Storage, view state.View) (missing []string) {
	var unreachable error
	for r := range requests(view) {
		if !r.hasBackup() {
			continue
		}
		err := unreachable
		if err == nil {
			err = withSnapshot(ctx, []storage.Storage{from}, r.Data, nil)
		}
		bucketUnreachable := errors.As(err, new(net.Error)) && storage.IsS3(from.Location())
		if bucketUnreachable || errors.Is(err, storage.ErrStalled) {
			unreachable = err // Each further attempt would take as long.
		}
		if err != nil {
			c.report("warning: %s: %s", r.title(), oneLine(err))
			missing = append(missing, r.title())
			c.reportLost(r.title())
		}
	}
	if len(missing) > 0 {
		c.report("warning: volume data is missing from %s. Restore again with --volumes-from, or choose the right destination with `muster backup setup`", from.Location())
	}
	return missing
}

// warnOfMissing names the volumes that the backup cannot restore.
func (c Cluster) warnOfMissing(titles []string) {
	if len(titles) == 0 {
		return
	}
	consequence := "Each keeps its data if the node that has the data rejoins, so keep the nodes' disks"
	if c.NewMachines {
		consequence = "Their pods do not start without the data, so keep the old machines' disks"
	}
	slices.Sort(titles)
	c.report("warning: these volumes cannot be restored from this backup: %s. %s.", strings.Join(titles, ", "), consequence)
}

func restoreImages(ctx context.Context, from storage.Storage, images backup.Volume, dataDir string) error {
	partial := filepath.Join(dataDir, "images.tmp")
	if err := os.Mkdir(partial, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(partial)
	err := withSnapshot(ctx, []storage.Storage{from}, images, func(repository *restic.Repository, id restic.ID) error {
		return repository.Restore(ctx, id, partial)
	})
	if err != nil {
		return err
	}
	return durable.Rename(partial, filepath.Join(dataDir, "images"))
}

// offline is an objects.Replica of a state that has no Raft log yet. One goroutine uses it at a time.
type offline struct{ store *state.Store }

func (o offline) Apply(_ context.Context, tx *storev1.Transaction) (*storev1.Result, error) {
	if err := state.Check(tx); err != nil {
		return nil, err
	}
	command := &storev1.Command{Transactions: []*storev1.Transaction{tx}}
	results := o.store.Apply(o.store.View().Index()+1, command)
	return results[0], nil
}

func (o offline) ApplyAll(ctx context.Context, txs []*storev1.Transaction) []replica.Outcome {
	outcomes := make([]replica.Outcome, len(txs))
	for i, tx := range txs {
		outcomes[i].Result, outcomes[i].Err = o.Apply(ctx, tx)
	}
	return outcomes
}

func (o offline) Read(context.Context) (state.View, error) { return o.store.View(), nil }
func (o offline) ReadNow() (state.View, bool)              { return o.store.View(), true }
func (o offline) Store() *state.Store                      { return o.store }
