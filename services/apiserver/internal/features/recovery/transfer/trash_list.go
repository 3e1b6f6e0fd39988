package transfer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
)

const (
	// arrivalTimeout is how long a list waits for the volumes of deleted PVCs to reach the trash.
	arrivalTimeout = 15 * time.Second
	// A list queries maxQueries nodes at a time. Each has queryTimeout, and may respond with maxEntriesBytes.
	maxQueries      = 32
	queryTimeout    = 10 * time.Second
	maxEntriesBytes = 16 << 20
)

// List implements TrashService.
func (t *Trash) List(ctx context.Context, r *trashv1.ListRequest) (*trashv1.ListResponse, error) {
	response, err := t.list(ctx, r.GetNamespace())
	if err == nil && !r.GetCaptured() {
		response.Entries = slices.DeleteFunc(response.GetEntries(), isCaptured)
	}
	return response, rpc.Refused(err)
}

func isCaptured(e *trashv1.Entry) bool { return e.GetReason() == trashv1.Reason_REASON_CAPTURED }

func (t *Trash) list(ctx context.Context, namespace string) (*trashv1.ListResponse, error) {
	everything, err := t.authorize(ctx, "list", namespace)
	if err != nil {
		return nil, err
	}
	user, _ := access.UserFrom(ctx)
	release, err := t.lists.Acquire(ctx, fair.TenantOf(user.Name))
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	defer release()
	nodes, err := list(ctx, t.service, &corev1.Node{}, "", "")
	if err != nil {
		return nil, err
	}
	err = poll(ctx, arrivalTimeout, func() (final bool, _ error) {
		arriving, err := t.arriving(ctx, namespace, nodes)
		return !arriving || err != nil, err
	})
	if err != nil {
		return nil, err
	}
	response := t.query(ctx, nodes, &trashv1.EntriesRequest{Namespace: namespace, Expiring: !everything})
	response.Entries, err = t.visible(ctx, response.GetEntries(), namespace, everything)
	return response, err
}

// Retention returns for how many days the trash would keep the data of a local volume. It is 0 if the volume's node
// does not confirm that it keeps the data.
func (t *Trash) Retention(ctx context.Context, pv *corev1.PersistentVolume) int {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	nodes, err := list(ctx, t.service, &corev1.Node{}, "", "")
	if err != nil {
		return 0
	}
	node := access.HostOwner(volumebinding.LocalHost(pv), nodes)
	if node == nil || !nodestate.Ready(node) {
		return 0
	}
	var response *trashv1.EntriesResponse
	err = t.call(node, func(agent trashv1.NodeTrashServiceClient) (err error) {
		response, err = agent.Entries(ctx, &trashv1.EntriesRequest{Namespace: pv.Spec.ClaimRef.Namespace, Expiring: true})
		return err
	})
	if err != nil {
		return 0
	}
	return localvolume.TrashDays(pv.Annotations, int(response.GetDays()))
}

// arriving reports whether a ready node is about to delete a volume whose PVC is gone.
func (t *Trash) arriving(ctx context.Context, namespace string, nodes []*corev1.Node) (bool, error) {
	volumes, err := list(ctx, t.service, &corev1.PersistentVolume{}, "", "")
	if err != nil {
		return false, err
	}
	claims, err := list(ctx, t.service, &claim{}, namespace, "")
	exists := map[types.UID]bool{}
	for _, c := range claims {
		exists[c.UID] = true
	}
	return slices.ContainsFunc(volumes, func(pv *corev1.PersistentVolume) bool {
		ref, host := pv.Spec.ClaimRef, volumebinding.LocalHost(pv)
		switch {
		case host == "", pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete:
			return false
		case ref == nil, ref.UID == "", exists[ref.UID], namespace != "" && ref.Namespace != namespace:
			return false
		case pv.DeletionTimestamp != nil && time.Since(pv.DeletionTimestamp.Time) > time.Minute: // It is stuck.
			return false
		}
		node := access.HostOwner(host, nodes)
		return node != nil && nodestate.Ready(node)
	}), err
}

// query collects the entries of the nodes.
func (t *Trash) query(ctx context.Context, nodes []*corev1.Node, request *trashv1.EntriesRequest) *trashv1.ListResponse {
	response := &trashv1.ListResponse{}
	var mu sync.Mutex
	var queries errgroup.Group
	queries.SetLimit(maxQueries)
	for _, node := range nodes {
		queries.Go(func() error {
			entries, err := t.entriesOf(ctx, node, request)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				response.Entries = append(response.Entries, entries...)
			} else {
				response.SilentNodes = append(response.SilentNodes, node.Name)
			}
			return nil
		})
	}
	_ = queries.Wait() // No query returns an error.
	slices.Sort(response.GetSilentNodes())
	slices.SortFunc(response.GetEntries(), func(a, b *trashv1.Entry) int {
		return cmp.Or(b.GetTime().AsTime().Compare(a.GetTime().AsTime()), cmp.Compare(a.GetId(), b.GetId()))
	})
	return response
}

func (t *Trash) entriesOf(ctx context.Context, node *corev1.Node, request *trashv1.EntriesRequest) (entries []*trashv1.Entry, err error) {
	if !nodestate.Ready(node) {
		return nil, status.Error(codes.Unavailable, "the node is not ready")
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err = t.call(node, func(agent trashv1.NodeTrashServiceClient) error {
		response, err := agent.Entries(ctx, request, grpc.MaxCallRecvMsgSize(maxEntriesBytes))
		entries = response.GetEntries()
		return err
	})
	for _, e := range entries {
		e.Node = node.Name // A node speaks only for itself.
	}
	return entries, err
}
