package restore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/volumebinding"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/appdata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
)

// quickList keeps a destination that hangs from delaying the restore points on the nodes.
const quickList = 5 * time.Second

// SavedClaim is the data of a PVC in a backup. Size is in bytes.
type SavedClaim struct {
	File, Namespace, Name string
	Taken                 time.Time
	Size                  int64
	// Snapshot is the ID of the restic snapshot. Application is the name of the PVC's application, or is empty.
	Snapshot, Application string
	// Inconsistent means that the data may show another instant than that of the application's other PVCs.
	Inconsistent bool
	// Unpaused means that even the PVC's own files may show different instants.
	Unpaused bool
	// Moment is set if the backup was taken before an update of the PVC's application.
	Moment *trashv1.Moment

	// series is the same for a cluster's backups of one volume to one destination, and revision orders them.
	series   string
	revision uint64
}

// SavedClaims lists the PVCs' data in all backups, newest backup first. It checks no
// permission. After an error, the list has the data of the readable backups.
func (s *Service) SavedClaims(ctx context.Context) ([]SavedClaim, error) {
	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	files, err := s.backups(ctx, &volumev1.RestoreNamespaceRequest{}, quickList)
	if status.Code(err) == codes.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	found := make([][]SavedClaim, len(files))
	failures := make([]error, len(files))
	var loading errgroup.Group
	loading.SetLimit(s.parallelLoads())
	for i, file := range files {
		loading.Go(func() error {
			found[i], failures[i] = s.claimsIn(ctx, file)
			return nil
		})
	}
	_ = loading.Wait()
	var unread error
	s.catalog = map[string][]SavedClaim{} // A later call continues with the files that this one has not reached.
	for i, file := range files {
		switch {
		case failures[i] == nil:
			s.catalog[file.Name] = found[i]
		case !errors.As(failures[i], new(*backup.KeyError)): // Otherwise another cluster shares the destination.
			unread = cmp.Or(unread, failures[i])
		}
	}
	saved := slices.Concat(found...)
	correctTimes(saved, time.Now())
	return saved, unread
}

// parallelLoads returns how many backups are read at a time. Each holds a copy of the state in memory.
func (s *Service) parallelLoads() int {
	const memory, most = 32 << 20, 8
	size := 1
	for e := range s.replica.Store().View().All() {
		size += e.Size()
		if size > memory {
			return 1
		}
	}
	return min(memory/size, most)
}

func (s *Service) claimsIn(ctx context.Context, file backup.Source) ([]SavedClaim, error) {
	saved, known := s.catalog[file.Name]
	if known {
		return saved, nil
	}
	if ctx.Err() != nil {
		return nil, errors.New("the destination is too slow to read all backups in time: repeat the command to read the others")
	}
	view, summary, err := backup.Load(file)
	if err != nil {
		return nil, err
	}
	data := backup.Volumes(view, summary.Server)
	var moment *trashv1.Moment
	if !backup.IsClusterBackup(file.Name) {
		update := backup.UpdateIn(view, file.Name)
		moment = update.GetMoment()
		maps.DeleteFunc(data, func(handle string, _ backup.Volume) bool { return !slices.Contains(update.Handles, handle) })
	}
	for claim := range stored.List[corev1.PersistentVolumeClaim](view, claims, "") {
		pv := stored.BoundVolume(view, claim)
		if pv == nil || volumebinding.LocalHost(pv) == "" {
			continue
		}
		if d, ok := data[pv.Spec.CSI.VolumeHandle]; ok {
			saved = append(saved, SavedClaim{
				File: file.Name, Namespace: claim.Namespace, Name: claim.Name, Taken: d.Taken, Size: d.Size, Snapshot: d.Snapshot,
				Application: appdata.NameFor(view, claim), Inconsistent: d.Inconsistent, Unpaused: d.Unpaused, Moment: moment,
				series: summary.Cluster + " " + d.Place + " " + d.Handle, revision: summary.Revision,
			})
		}
	}
	return saved, nil
}

// ClaimRestore is the prepared restore of one PVC from one backup.
type ClaimRestore struct {
	// Claim is the PVC to create. The caller may change its metadata.
	Claim *corev1.PersistentVolumeClaim
	// NamespaceUID identifies the namespace that was backed up.
	NamespaceUID types.UID

	call     *namespace
	snapshot string
}

// PrepareClaim reads a PVC from a backup, to restore it under the name as. The caller must be an administrator.
func (s *Service) PrepareClaim(ctx context.Context, file, namespace, name, as string) (*ClaimRestore, error) {
	n, err := s.read(ctx, &volumev1.RestoreNamespaceRequest{Backup: file, Namespace: namespace, Claim: name})
	if err != nil {
		return nil, err
	}
	from := n.saved.Backups[0]
	var was corev1.PersistentVolumeClaim
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(from.Objects[0].Object, &was); err != nil {
		return nil, err
	}
	saved, ok := from.Volumes[was.Spec.VolumeName]
	if !ok {
		return nil, status.Errorf(codes.NotFound, "backup %s lacks the data of PVC %s: choose another backup", file, name)
	}
	data := n.data[saved.Snapshot]
	destinations, _ := s.destinations(data.request.Data.Location) // The backup was read from one of the others.
	if err := withSnapshot(ctx, destinations, data.request.Data, nil); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "the data cannot be read: %s; choose another backup", oneLine(err))
	}
	claim := &corev1.PersistentVolumeClaim{Namespace: namespace, Name: as, Spec: was.Spec}
	if as == name {
		claim.Labels = was.Labels
		claim.Annotations = volumebinding.UserAnnotations(&was)
	}
	claim = awaiting(s.replica.Store().View(), claim, data.volume, saved.Snapshot)
	return &ClaimRestore{Claim: claim, NamespaceUID: from.Namespace.GetUID(), call: n, snapshot: saved.Snapshot}, nil
}

// Request requests the data, after the PVC was created.
func (c *ClaimRestore) Request(ctx context.Context) error {
	return c.call.requestData(ctx, c.Claim.Name, c.snapshot)
}
