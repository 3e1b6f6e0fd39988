package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// waitError is a reason to retry a step that is not a failure.
type waitError string

func (e waitError) Error() string { return string(e) }

// search looks for a volume that its node lacks on the other nodes, because it may have been moved or promoted since
// the backup. Only if no node has it may the backup's older data take its place.
func (s *Service) search(ctx context.Context, view state.View, r request, j *job, at step) error {
	var found []string
	for node := range stored.List[corev1.Node](view, "nodes", "") {
		host, own := enrollment.HostOf(view, node.Name)
		if !own {
			continue
		}
		has, err := s.becamePrimary(ctx, r, node, at.volume)
		if err != nil {
			return err
		}
		if has {
			found = append(found, host)
		}
	}
	switch {
	case len(found) > 1:
		return waitError(fmt.Sprintf("the nodes %s all have the volume directory %s: "+
			"move it away on all nodes but the one with the data that you want",
			strings.Join(found, ", "), at.volume.Spec.CSI.VolumeHandle))
	case len(found) == 1:
		return s.relocate(ctx, view, at, found[0], nil)
	case time.Since(s.started) < registerWithin:
		return nil
	}
	if err := s.notFound(ctx, r, at); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	j.searched = view.Count("nodes", "")
	return nil
}

// becamePrimary reports whether a node has become a volume's primary since the backup.
func (s *Service) becamePrimary(ctx context.Context, r request, node *corev1.Node, pv *corev1.PersistentVolume) (bool, error) {
	host := access.HostLabel(node.Name)
	if host == volumebinding.LocalHost(pv) || slices.Contains(r.Former, host) || !handlesData(node) {
		return false, nil
	}
	var has bool
	var err error = waitError("not ready")
	if nodestate.Ready(node) {
		has, err = s.hasData(ctx, node, pv)
	}
	if err != nil {
		s.config.Logger.Debug("searching a node for a volume failed", "node", node.Name, "volume", pv.Name, "error", err)
		return false, waitError("node " + node.Name + " does not respond, and the volume may have moved there since the backup: " +
			"rejoin that node, or delete the Node")
	}
	return has, nil
}

func handlesData(node *corev1.Node) bool {
	return slices.Contains(node.Status.DeclaredFeatures, nodefeatures.VolumeData)
}

// notFound records that no node has files of a volume. Without a backup, the volume's node then decides: the volume may
// simply be empty, and a node never replaces the missing directory of a volume that was in use.
func (s *Service) notFound(ctx context.Context, r request, at step) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	r.Searched = true
	if r.hasBackup() {
		return s.apply(ctx, r.put()...)
	}
	if _, waiting := localvolume.SourceOf(at.volume); !waiting {
		return nil
	}
	if at.volume.Annotations[localvolume.AnnotationPath] != "" {
		s.event(ctx, at, corev1.EventTypeWarning, "RestoreIncomplete", "No node has files of the volume, and the backup lacks its data. "+
			"Unless the volume was empty, join the node that has the data, promote the standby, or use `muster restore` with another backup")
	}
	if at.node == nil {
		return s.apply(ctx, r.put()...)
	}
	return s.release(ctx, r, at, r.put())
}

// trace repeats a search that found nothing, because a node that is newer than the backup may have joined.
func (s *Service) trace(ctx context.Context, view state.View, r request, j *job, at step) error {
	if at.node != nil {
		has, err := s.primaryHasData(ctx, r, at)
		if err != nil {
			return err
		}
		if has {
			return s.release(ctx, r, at, r.remove())
		}
	}
	return s.search(ctx, view, r, j, at)
}

// relocate makes a node that has a volume's data its primary. That node's epoch is at least the new one, so its
// agent accepts the data. The former nodes set their data aside. The step that ends the request reschedules the pods,
// because this one may be cancelled as soon as the volume has changed.
func (s *Service) relocate(ctx context.Context, view state.View, at step, host string, former []localvolume.Former) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	pv := at.volume.DeepCopy()
	was := localvolume.PlacementOf(at.volume)
	next := localvolume.Placement{Epoch: was.Epoch + 1, Term: unusedTerm(was.Term), Group: was.Group, Former: former}
	if was.Standby != host {
		next.Standby = was.Standby
		next.Optional = was.Optional
	}
	localvolume.SetPlacement(pv, next)
	annotations := fields{localvolume.AnnotationPlacement: pv.Annotations[localvolume.AnnotationPlacement]}
	metadata := fields{"resourceVersion": stored.Revision(view, volumes, pv), "annotations": annotations}
	change := s.patch(pv, metadata, fields{"nodeAffinity": localvolume.Affinity(host)})
	if _, err := s.objects.Transact(ctx, []objects.Change{change}, false); err != nil {
		return err
	}
	s.event(ctx, at, corev1.EventTypeNormal, "RestoreSkipped", "The volume has moved to node "+host+" since the backup, and keeps its data there")
	return nil
}
