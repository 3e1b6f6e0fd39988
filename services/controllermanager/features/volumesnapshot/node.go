package volumesnapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/security/access"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

const (
	// listTimeout limits the request for a node's snapshots, and is the delay after it has failed.
	listTimeout = 30 * time.Second
	// recheckInterval repeats the check of a node with missing or orphaned snapshots before the event expires.
	recheckInterval = 30 * time.Minute
	// maxNamed limits the orphans that an event names.
	maxNamed = 5
)

// hostsOf returns the node of a local content's data, if data can exist.
func hostsOf(c *snapshotv1.VolumeSnapshotContent) []string {
	if host, _, ok := location(c); ok && isLocal(c) {
		return []string{host}
	}
	return nil
}

// nodeChanges enqueues the host of a node that has joined, left, rebooted or become ready.
func (s *served) nodeChanges() controller.Input {
	return controller.News(sdk.TypeNameOf[*corev1.Node](), func(add func(controller.Request)) func() {
		return s.nodes.OnChange(func(old, now *corev1.Node) {
			if old != nil && now != nil && canList(old) == canList(now) && old.Status.NodeInfo.BootID == now.Status.NodeInfo.BootID {
				return
			}
			add(controller.Request{Name: access.HostLabel(cmp.Or(now, old).Name)})
		})
	})
}

func canList(node *corev1.Node) bool {
	return slices.Contains(node.Status.DeclaredFeatures, nodefeatures.VolumeData) && nodestate.Ready(node)
}

// syncNode compares a host's contents with the snapshots on its disk. It deletes nothing.
func (s *served) syncNode(ctx context.Context, req controller.Request) (time.Duration, error) {
	// A content that was complete before the request must be in the response.
	contents := s.contents.ByIndex(hostIndex, req.Name)
	node := s.cache.NodeOf(req.Name)
	if node == nil {
		_, err := s.markMissing(ctx, contents, nil, "the snapshot's node "+req.Name+" has left the cluster")
		return 0, err
	}
	if !canList(node) {
		return 0, nil
	}
	stored, err := s.list(ctx, node)
	if err != nil {
		s.cfg.Logger.Debug("listing a node's volume snapshots failed", "node", node.Name, "error", err)
		return listTimeout, nil
	}
	missing, err := s.markMissing(ctx, contents, stored.GetHandles(), "the snapshot's data is missing from "+stored.GetDirectory()+" on node "+node.Name)
	if err != nil {
		return 0, err
	}
	known := map[string]bool{}
	for _, content := range slices.Concat(contents, s.contents.ByIndex(hostIndex, req.Name)) {
		_, handle, _ := location(content)
		known[handle] = true
	}
	if orphans := slices.DeleteFunc(stored.GetHandles(), func(handle string) bool { return known[handle] }); len(orphans) > 0 {
		s.cfg.Events.Event(node, corev1.EventTypeWarning, "OrphanedSnapshots",
			"No VolumeSnapshotContent refers to %d of the snapshots in %s. Import or delete them (see docs/how-to/volume-snapshots.md): %s",
			len(orphans), stored.GetDirectory(), strings.Join(orphans[:min(len(orphans), maxNamed)], ", "))
	} else if !missing {
		return 0, nil
	}
	return recheckInterval, nil
}

func (s *served) list(ctx context.Context, node *corev1.Node) (*volumev1.ListSnapshotsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	conn, err := s.cfg.Dial(node)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return volumev1.NewSnapshotServiceClient(conn).ListSnapshots(ctx, &volumev1.ListSnapshotsRequest{})
}

// markMissing makes each complete content ready if its handle is in stored, and gives the others an error.
func (s *served) markMissing(ctx context.Context, contents []*snapshotv1.VolumeSnapshotContent, stored []string, message string) (missing bool, _ error) {
	for _, content := range contents {
		status := contentStatus(content)
		if status.SnapshotHandle == nil || content.DeletionTimestamp != nil {
			continue
		}
		_, handle, _ := location(content)
		_, present := slices.BinarySearch(stored, handle)
		missing = missing || !present
		if (present && status.Error == nil) || (!present && status.Error != nil && ptr.Deref(status.Error.Message, "") == message) {
			continue
		}
		status.ReadyToUse, status.Error = &present, nil
		if !present {
			status.Error = newError(message)
		}
		marked := content.DeepCopy()
		marked.Status = &status
		if err := s.commit(ctx, new(sdk.Transaction).UpdateStatus(marked)); err != nil {
			return false, fmt.Errorf("update VolumeSnapshotContent %s: %w", content.Name, err)
		}
		if !present {
			s.warn(content, "SnapshotLost", "The snapshot cannot be used: %s", message)
		}
	}
	return missing, nil
}
