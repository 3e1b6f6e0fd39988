package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

const (
	// inspectInterval is how often a node with a standby or a copy looks at its directories, and idleInspectInterval
	// how often any other node does.
	inspectInterval     = 10 * time.Second
	idleInspectInterval = time.Minute
	// inspectTimeout bounds the API calls for one volume.
	inspectTimeout = 10 * time.Second
	// maxLoss bounds the text of the annotation.
	maxLoss = 256
)

// runInspections reports the data that this node has lost, and sets aside data that has returned too late.
func (n *Node) runInspections(ctx context.Context) error {
	examined := map[string]bool{}
	for {
		own, interval := n.inspectAll(ctx)
		examined = n.examineStrays(ctx, own, examined)
		// The wakeup is shared with idle groups.
		if err := n.reinspect.wait(ctx, untilNextMultiple(interval)); err != nil {
			return err
		}
	}
}

// runFailureReports inspects while the disk has failed, because runInspections may be blocked by that disk.
func (n *Node) runFailureReports(ctx context.Context) error {
	for {
		var retry time.Duration
		if n.cfg.DiskFailure != nil && n.cfg.DiskFailure() != nil {
			n.inspectAll(ctx)
			retry = inspectInterval
		}
		if err := n.diskChanged.wait(ctx, retry); err != nil {
			return err
		}
	}
}

// inspectAll inspects the volumes and the copies. It returns the volumes' handles, and when to inspect again.
func (n *Node) inspectAll(ctx context.Context) (own map[string]bool, interval time.Duration) {
	interval = idleInspectInterval
	own = map[string]bool{}
	for _, pv := range n.cfg.Volumes() {
		v := decodeVolume(pv)
		if v.primary != n.cfg.Host {
			continue
		}
		own[v.Handle] = true
		n.inspect(ctx, v)
		if v.Standby != "" {
			interval = inspectInterval
		}
	}
	for handle, r := range n.records.all() {
		if r.complete() {
			interval = inspectInterval
			n.reporter.inspectCopy(ctx, handle, r)
		}
	}
	for _, handle := range n.reporter.offerSurplus(ctx) {
		_ = n.sweep(ctx, handle) // The space is needed before runSweeps would delete the copy. That repeats and logs a failure.
	}
	return own, interval
}

// inspect keeps a volume's annotation AnnotationDataLost true. v may be stale.
func (n *Node) inspect(ctx context.Context, v localVolume) {
	if v.pv.DeletionTimestamp != nil && !slices.Contains(v.pv.Finalizers, volumebinding.VolumeProtection) {
		return // The provisioner is deleting the data.
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := n.reportLoss(ctx, v); err != nil {
		n.cfg.Logger.Debug("reporting the state of a volume's data failed", "volume", v.pv.Name, "error", err)
	}
}

func (n *Node) reportLoss(ctx context.Context, v localVolume) error {
	why, err := n.reportedLoss(v)
	if err != nil || why == v.pv.Annotations[localvolume.AnnotationDataLost] {
		return err
	}
	// The write is conditional on this read, so the second look at the disk is at the current placement's data.
	v, err = n.read(ctx, v.ref())
	if err != nil {
		return err
	}
	why, err = n.reportedLoss(v)
	if err != nil || why == v.pv.Annotations[localvolume.AnnotationDataLost] {
		return err
	}
	if why != "" {
		n.warn(v, "VolumeDataLost", "Node %s has lost the volume's data: %s. %s", n.cfg.Host, why, localvolume.LossAdvice(v.pv))
	}
	return n.cfg.API.Annotate(ctx, v.pv, map[string]string{localvolume.AnnotationDataLost: why})
}

// reportedLoss is loss, and also counts files that cannot be read for the standby.
func (n *Node) reportedLoss(v localVolume) (why string, err error) {
	why, err = n.loss(v)
	if why == "" && n.states.get(v.uid()).unreadable {
		why = "reading the volume's files fails with an I/O error"
	}
	return why[:min(len(why), maxLoss)], err
}

// loss returns why this node lacks the data of a volume whose primary it is, or "". An error means that it cannot tell.
func (n *Node) loss(v localVolume) (why string, _ error) {
	r := n.records.get(v.Handle)
	if r.UID != v.uid() {
		r = Record{}
	}
	neverHadData := !provisioned(v) && v.Epoch == 0
	activating := r.Live.Installing || r.promotable(v)
	switch {
	case v.awaitsData() || neverHadData || activating:
		return "", nil
	case r.hasLive() && r.Live.Epoch < v.Epoch:
		return fmt.Sprintf("the disk has the data of epoch %d, but the volume is in epoch %d", r.Live.Epoch, v.Epoch), nil
	}
	dir, why, err := n.inspectLive(v.Volume, r.Live)
	if why != "" || err != nil {
		n.states.update(v.uid(), func(state *volumeState) { state.dataMissing = true })
		return why, err
	}
	if dir.Empty && r.Live.Directory == "" && v.Standby != "" && localvolume.DataLost(v.pv) != "" {
		return lossReplaced, nil // The records were lost with the directory.
	}
	if r.active(v) {
		// A full disk must not make intact data unavailable. A sender fails in verify.
		_ = n.recordDirectory(v, r.Live, dir)
	}
	return "", nil
}

const lossReplaced = "the volume's directory was replaced by an empty directory"

// inspectLive inspects a Live directory, and returns why it is not usable as the recorded one.
func (n *Node) inspectLive(v Volume, live LiveRecord) (dir Directory, why string, err error) {
	dir, err = n.cfg.Disk.Inspect(v, Live)
	switch {
	case errors.Is(err, ErrDiskFailed):
		return dir, err.Error(), nil
	case err != nil:
		return dir, "", err
	case !dir.Exists:
		return dir, dir.Path + " is missing", nil
	case dir.Empty && live.Filled && dir.replaces(live.Directory):
		return dir, lossReplaced, nil
	}
	return dir, "", nil
}

// replaces reports whether a directory is known not to be the one with an ID.
func (d Directory) replaces(id string) bool { return id != "" && d.ID != "" && d.ID != id }

// recordDirectory records what a Live directory looks like. Another directory starts a new lineage, so that the standby keeps
// its copy. So does an emptied directory, but only once, because some applications empty their volume all the time.
func (n *Node) recordDirectory(v localVolume, was LiveRecord, dir Directory) error {
	next := was
	emptied := was.Filled && dir.Empty && !was.Emptied
	if emptied || dir.replaces(was.Directory) {
		next.Lineage = newLineage()
	}
	next.Directory = dir.ID
	next.Filled = was.Filled || !dir.Empty
	next.Emptied = was.Emptied || emptied
	if next == was {
		return nil
	}
	return n.records.update(func(all map[string]Record) error {
		if r := all[v.Handle]; r.Live == was {
			r.Live = next
			all[v.Handle] = r
		}
		return nil
	})
}

// verify returns the lineages of active volumes, or an error if the data of one is lost.
func (n *Node) verify(group []localVolume) (lineages []string, _ error) {
	for _, v := range group {
		live := n.records.get(v.Handle).Live
		dir, why, err := n.inspectLive(v.Volume, live)
		if why != "" {
			n.reinspect.notify()
			return nil, failedPrecondition("the data of PersistentVolume %s is lost: %s", v.pv.Name, why)
		}
		if err != nil {
			return nil, err
		}
		if err := n.recordDirectory(v, live, dir); err != nil {
			return nil, err
		}
		lineages = append(lineages, n.records.get(v.Handle).Live.Lineage)
	}
	return lineages, nil
}

// Intact returns a driver.ErrLost if this node is the primary of a volume and has lost its data.
func (n *Node) Intact(handle string) error {
	for _, pv := range n.cfg.Volumes() {
		if v := decodeVolume(pv); v.primary == n.cfg.Host && v.Handle == handle {
			return n.checkIntact(v)
		}
	}
	return nil
}

func (n *Node) checkIntact(v localVolume) error {
	why, err := n.loss(v)
	if why == "" {
		return err
	}
	n.reinspect.notify()
	return lostError(v, why)
}

func lostError(v localVolume, why string) error {
	return fmt.Errorf("%w: %s. %s", driver.ErrLost, why, localvolume.LossAdvice(v.pv))
}

// groupLost reports whether this node has reported the loss of a volume, or of another volume of its group.
func (n *Node) groupLost(v localVolume) bool {
	if localvolume.DataLost(v.pv) != "" {
		return true
	}
	if v.Group == "" {
		return false
	}
	return slices.ContainsFunc(n.replicated(), func(other localVolume) bool {
		return other.Group == v.Group && localvolume.DataLost(other.pv) != ""
	})
}

// disarmUnknownTerm is for data that has returned without its record. The primary may have used its first lease of
// the term already.
func (n *Node) disarmUnknownTerm(ctx context.Context, v localVolume) error {
	if !v.armed() || !n.states.get(v.uid()).dataMissing {
		return nil
	}
	return n.writeDisarmed(ctx, v)
}
