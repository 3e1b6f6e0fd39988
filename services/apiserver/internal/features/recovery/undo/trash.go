package undo

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/transfer"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// Trash has the data of deleted volumes. It is called from any goroutine, and authorizes the user in the context.
type Trash interface {
	List(context.Context, *trashv1.ListRequest) (*trashv1.ListResponse, error)
}

// fromTrash implements plan.Request.FromTrash.
func (c *cluster) fromTrash(claim *corev1.PersistentVolumeClaim, was types.UID) (volume *corev1.PersistentVolume, reason string, _ error) {
	listed, err := c.trashOf(claim.Namespace)
	if err != nil {
		return nil, "", err
	}
	entries := slices.DeleteFunc(slices.Clone(listed.GetEntries()), func(e *trashv1.Entry) bool {
		return e.GetReason() != trashv1.Reason_REASON_DELETED || e.GetClaim().GetUid() != string(was)
	})
	kind, _ := c.objects.Kinds().ByStoreResource("persistentvolumes") // Built-in kinds are always served.
	switch {
	case len(entries) == 0 && len(listed.GetSilentNodes()) > 0:
		return nil, fmt.Sprintf("its data is not in the trash of the nodes that responded. If it was on %s, repeat the undo when that node is ready",
			strings.Join(listed.GetSilentNodes()[:min(len(listed.GetSilentNodes()), 5)], " or ")), nil
	case len(entries) == 0:
		return nil, "", nil
	case len(entries) > 1:
		return nil, fmt.Sprintf("several nodes have its data: choose a restore point from `muster restore pvc/%s -n %s --list`", claim.Name, claim.Namespace), nil
	case entries[0].GetEvicted():
		return nil, fmt.Sprintf("node %s has deleted its data from the trash, because the disk was short of space", entries[0].GetNode()), nil
	case c.objects.Authorize(c.ctx, "create", objects.Target{Kind: kind}) != nil:
		return nil, fmt.Sprintf("you may not create PersistentVolumes. Its data is in the trash: first run `muster restore pvc/%s -n %s`",
			claim.Name, claim.Namespace), nil
	}
	if entries[0].GetEarlierNamespace() {
		reason = "its namespace has been created again, and the users of the new namespace can read that data"
	}
	return transfer.VolumeFromTrash(entries[0], claim.Spec.VolumeName, claim), reason, nil
}

// trashOf queries the nodes once for each namespace. A caller who may not list the trash finds it empty.
func (c *cluster) trashOf(namespace string) (*trashv1.ListResponse, error) {
	if listed, ok := c.trashed[namespace]; ok {
		return listed, nil
	}
	listed, err := c.trash.List(c.ctx, &trashv1.ListRequest{Namespace: namespace})
	if err != nil && status.Code(err) != codes.PermissionDenied {
		return nil, err
	}
	c.trashed[namespace] = listed
	return listed, nil
}
