package trash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// The limits of a capture that is not forced.
const (
	// cheapBytes applies unless copies share their blocks.
	cheapBytes = 1 << 30
	// cheapFiles and cheapCount, the time to count the files, apply unless the volumes are subvolumes.
	cheapFiles = 100_000
	cheapCount = 10 * time.Second
)

// Captures implements NodeCaptureService.
type Captures struct {
	trashv1.UnimplementedNodeCaptureServiceServer
	Trash     *Trash
	Snapshots *snapshot.Manager
	// Volumes returns this node's PersistentVolumes, which are none while the agent is starting.
	Volumes func() []*corev1.PersistentVolume
}

// declined is a reason not to capture, which is no failure of the node.
type declined struct {
	reason trashv1.Decline
	detail string
}

func (d *declined) Error() string { return d.detail }

func decline(reason trashv1.Decline, format string, args ...any) error {
	return &declined{reason, fmt.Sprintf(format, args...)}
}

// CaptureVolumes implements NodeCaptureService.
func (c Captures) CaptureVolumes(ctx context.Context, r *trashv1.CaptureVolumesRequest) (*trashv1.CaptureVolumesResponse, error) {
	response, err := c.capture(ctx, r)
	if err == nil {
		return response, nil
	}
	var d *declined
	switch {
	case errors.As(err, &d):
	case errors.Is(err, snapshot.ErrNoSpace):
		d = &declined{trashv1.Decline_DECLINE_NO_SPACE, err.Error()}
	case errors.Is(err, snapshot.ErrTooBusy):
		d = &declined{trashv1.Decline_DECLINE_BUSY, err.Error()}
	case errors.Is(err, snapshot.ErrNoData), errors.Is(err, driver.ErrLost):
		d = &declined{trashv1.Decline_DECLINE_NO_DATA, err.Error()}
	default:
		return nil, err
	}
	return &trashv1.CaptureVolumesResponse{Declined: d.reason, Detail: d.detail}, nil
}

func (c Captures) capture(ctx context.Context, r *trashv1.CaptureVolumesRequest) (*trashv1.CaptureVolumesResponse, error) {
	entries, err := c.newEntries(r.GetVolumes())
	if err != nil {
		return nil, err
	}
	var handles []string
	for _, e := range entries {
		handles = append(handles, e.GetVolume().GetHandle())
	}
	need, err := c.cost(ctx, handles, r.GetForce())
	if err != nil {
		return nil, err
	}
	if err := c.findSpace(ctx, entries, need, r.GetDryRun()); err != nil {
		return nil, err
	}
	if r.GetDryRun() {
		return &trashv1.CaptureVolumesResponse{}, nil
	}
	return c.copy(ctx, entries, r.GetBarrier())
}

func (c Captures) copy(ctx context.Context, entries []*trashv1.Entry, barrier string) (*trashv1.CaptureVolumesResponse, error) {
	dirs := map[string]string{}
	response := &trashv1.CaptureVolumesResponse{}
	for _, e := range entries {
		dirs[e.GetVolume().GetHandle()] = c.Trash.cfg.Local.Staging()
		response.Ids = append(response.Ids, e.GetId())
	}
	defer func() {
		for _, dir := range dirs {
			_ = directory.Remove(dir) // The next agent deletes what is left.
		}
	}()
	trees, err := c.Snapshots.CaptureInto(ctx, dirs, space.Spare, barrier)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		e.Time = timestamppb.New(trees[0].Time)
	}
	response.Pause = durationpb.New(trees[0].Pause)
	return response, c.Trash.addCopies(entries, dirs)
}

// ConfirmInstant implements NodeCaptureService.
func (c Captures) ConfirmInstant(ctx context.Context, r *trashv1.ConfirmInstantRequest) (*trashv1.ConfirmInstantResponse, error) {
	for _, id := range r.GetIds() {
		if err := c.Trash.with(ctx, id, c.Trash.confirmInstant); err != nil {
			return nil, err
		}
	}
	return &trashv1.ConfirmInstantResponse{}, nil
}

func (c Captures) newEntries(volumes []*trashv1.CapturedVolume) (entries []*trashv1.Entry, _ error) {
	if len(volumes) == 0 {
		return nil, status.Error(codes.InvalidArgument, "the request has no volumes")
	}
	own := map[string]*corev1.PersistentVolume{}
	for _, pv := range c.Volumes() {
		own[string(pv.UID)] = pv
	}
	for _, v := range volumes {
		pv := own[v.GetUid()]
		delete(own, v.GetUid()) // A second mention finds nothing.
		if pv == nil || pv.Spec.ClaimRef == nil {
			return nil, decline(trashv1.Decline_DECLINE_NO_DATA, "a volume is not on this node")
		}
		e, err := c.newEntry(pv)
		if err != nil {
			return nil, err
		}
		e.Moment = v.GetMoment()
		entries = append(entries, e)
	}
	return entries, nil
}

func (c Captures) newEntry(pv *corev1.PersistentVolume) (*trashv1.Entry, error) {
	claim := pv.Spec.ClaimRef.Name
	if localvolume.TrashDays(pv.Annotations, c.Trash.cfg.Days) == 0 {
		return nil, decline(trashv1.Decline_DECLINE_DISABLED, "the trash keeps no data of PVC %s", claim)
	}
	e, err := c.Trash.newEntry(pv, trashv1.Reason_REASON_DELETED) // This reason gives an empty volume an entry.
	if err != nil {
		return nil, err
	}
	if _, isWaiting := localvolume.SourceOf(pv); e == nil || isWaiting {
		return nil, decline(trashv1.Decline_DECLINE_NO_DATA, "the data of PVC %s has not arrived, or is lost", claim)
	}
	e.Reason = trashv1.Reason_REASON_CAPTURED
	return e, nil
}

// cost returns the space that copies of volumes take. Without force, it declines copies that would delay an update.
func (c Captures) cost(ctx context.Context, handles []string, force bool) (need safedir.Size, _ error) {
	method := c.Snapshots.Method()
	if method == snapshot.Subvolume {
		return need, nil
	}
	counting := ctx
	if !force {
		var cancel context.CancelFunc
		counting, cancel = context.WithTimeout(ctx, cheapCount)
		defer cancel()
	}
	for _, handle := range handles {
		used, _ := safedir.UsageContext(counting, c.Trash.cfg.Local.Path(handle)) // The copy reports a directory that cannot be read.
		need = need.Add(used)
	}
	if method == snapshot.Reflink {
		need.Bytes = 0
	}
	switch {
	case force, ctx.Err() != nil:
		return need, ctx.Err()
	case need.Bytes >= cheapBytes:
		return need, decline(trashv1.Decline_DECLINE_EXPENSIVE, "the volumes have %s or more, and their file system has no reflinks",
			volumebinding.Bytes(cheapBytes))
	case need.Inodes > cheapFiles, counting.Err() != nil:
		return need, decline(trashv1.Decline_DECLINE_EXPENSIVE, "the volumes have too many files for a fast copy")
	}
	return need, nil
}

// findSpace declines a capture that would displace other data than earlier captures of the same PVCs. It evicts those if
// that is necessary and sufficient, but never the last good capture for that of a failed revision.
func (c Captures) findSpace(ctx context.Context, entries []*trashv1.Entry, need safedir.Size, dryRun bool) error {
	t := c.Trash
	disk, err := t.cfg.Disk(t.cfg.Local.Dir)
	if err != nil {
		return err
	}
	if disk.Inodes > 0 && disk.InodesFree-need.Inodes < diskpolicy.TrashInodeFloor(disk.Inodes) {
		return decline(trashv1.Decline_DECLINE_NO_SPACE, "the disk has too few free inodes")
	}
	wanted := need.Bytes + diskpolicy.SpareFloor(disk.Capacity, t.cfg.Reserve(ctx, disk))
	missing := func() int64 {
		now, _ := t.cfg.Disk(t.cfg.Local.Dir) // The copy reports a disk that fails.
		return wanted - now.Available - c.Snapshots.Size()
	}
	if missing() <= 0 {
		return nil
	}
	all, err := t.expiring()
	if err != nil {
		return err
	}
	good := lastGood(all)
	isEarlier := func(e *trashv1.Entry) bool {
		return isCaptured(e) && slices.ContainsFunc(entries, func(next *trashv1.Entry) bool {
			isBetter := hasFailed(next) && slices.Contains(good, e.GetId())
			return sameClaim(e, next) && !isBetter
		})
	}
	earlier := slices.DeleteFunc(all, func(e *trashv1.Entry) bool { return !isEarlier(e) })
	if short := missing() - t.yield(earlier); short > 0 {
		return decline(trashv1.Decline_DECLINE_NO_SPACE, "the disk needs %s more free space", volumebinding.Bytes((short>>20+1)<<20))
	}
	if !dryRun {
		t.evictWhile(ctx, "a newer capture needed the space", isEarlier, func() bool { return missing() > 0 })
	}
	return nil
}
