package transfer

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/fair"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
)

// Trash implements TrashService. The nodes have the entries, and Trash decides whose they are.
type Trash struct {
	trashv1.UnimplementedTrashServiceServer
	// Purged erases what else belongs to an entry. Purge calls it first, so that a failure can be repeated. It may be nil.
	Purged func(context.Context, *trashv1.Entry) error
	// Replace gives an existing PVC an entry's data, and returns the PVC's PersistentVolume. It returns false, and changes
	// nothing, if the PVC cannot be restored in place.
	Replace func(context.Context, *trashv1.RestoreRequest) (volume string, ok bool, err error)
	service *Service
	// lists admits the queries of all nodes, by tenant.
	lists *fair.Slots
}

// NewTrash returns a Trash that reaches the objects and the agents as s does.
func NewTrash(s *Service) *Trash { return &Trash{service: s, lists: fair.NewSlots(2, 2)} }

// Purge implements TrashService.
func (t *Trash) Purge(ctx context.Context, r *trashv1.PurgeRequest) (_ *trashv1.PurgeResponse, err error) {
	done := t.service.Audit(ctx, audit.Call{URI: entryURI(trashv1.TrashService_Purge_FullMethodName, r.GetNode(), r.GetId()), Version: "v1",
		Verb: "delete", Resource: corev1.Resource("persistentvolumeclaims"), Subresource: "trash", Namespace: fmt.Sprintf("%.253s", r.GetNamespace())})
	defer func() { done(err) }()
	everything, err := t.authorize(ctx, "delete", r.GetNamespace())
	if err != nil {
		return nil, rpc.Refused(err)
	}
	entry, err := t.find(ctx, r.GetNode(), r.GetId(), r.GetNamespace(), everything)
	if err == nil && t.Purged != nil {
		err = t.Purged(ctx, entry)
	}
	if err != nil {
		return nil, rpc.Refused(err)
	}
	err = t.onNode(ctx, r.GetNode(), func(agent trashv1.NodeTrashServiceClient) error {
		_, err := agent.Erase(ctx, &trashv1.EraseRequest{Id: r.GetId()})
		return err
	})
	return &trashv1.PurgeResponse{}, rpc.Refused(err)
}

func entryURI(method, node, id string) string {
	return method + "?" + url.Values{"node": {fmt.Sprintf("%.253s", node)}, "id": {fmt.Sprintf("%.64s", id)}}.Encode()
}

// authorize returns an error unless the caller may apply a verb to the entries that a namespace owns. everything is
// true if the caller may apply it to all entries.
func (t *Trash) authorize(ctx context.Context, verb, namespace string) (everything bool, _ error) {
	s := t.service
	if s.Objects.Authorize(ctx, verb, s.target(&corev1.PersistentVolume{}, "", "")) == nil {
		return true, nil
	}
	return false, s.Objects.Authorize(ctx, verb, s.target(&claim{}, namespace, ""))
}

// find returns an entry that a namespace owns. With everything, it returns any entry.
func (t *Trash) find(ctx context.Context, node, id, namespace string, everything bool) (*trashv1.Entry, error) {
	request := &trashv1.EntriesRequest{}
	if !everything {
		request.Namespace, request.Expiring = namespace, true
	}
	var entries []*trashv1.Entry
	err := t.onNode(ctx, node, func(agent trashv1.NodeTrashServiceClient) error {
		response, err := agent.Entries(ctx, request)
		entries = response.GetEntries()
		return err
	})
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e *trashv1.Entry) bool { return e.GetId() != id })
	if entries, err = t.visible(ctx, entries, namespace, everything); err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, status.Errorf(codes.NotFound, "the trash of node %s has no such entry: see `muster volume trash list`", node)
	}
	entries[0].Node = node
	return entries[0], nil
}

// visible marks the entries of earlier namespaces. Without everything, it returns only those that a namespace owns,
// or that any namespace owns if namespace is empty.
func (t *Trash) visible(ctx context.Context, entries []*trashv1.Entry, namespace string, everything bool) (visible []*trashv1.Entry, _ error) {
	created := map[string]uint64{} // 0 if the namespace does not exist
	for _, e := range entries {
		name := e.GetClaim().GetNamespace()
		if _, known := created[name]; !known {
			revision, err := t.creationOf(ctx, name)
			if err != nil {
				return nil, err
			}
			created[name] = revision
		}
		expires := e.GetExpires() != nil
		e.EarlierNamespace = expires && e.GetClaim().GetRevision() < created[name]
		owned := expires && created[name] > 0 && !e.GetEarlierNamespace()
		if everything || (owned && (namespace == "" || namespace == name)) {
			visible = append(visible, e)
		}
	}
	return visible, nil
}

// creationOf returns the revision at which a namespace was created, or 0 if it does not exist.
func (t *Trash) creationOf(ctx context.Context, namespace string) (uint64, error) {
	stored, err := t.service.Objects.Read(ctx, t.service.target(&corev1.Namespace{}, "", namespace))
	if apierrors.IsNotFound(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return stored.CreateRevision(), nil
}

// onNode calls do with a connection to a node's agent, and explains the error.
func (t *Trash) onNode(ctx context.Context, name string, do func(trashv1.NodeTrashServiceClient) error) error {
	node, err := read(ctx, t.service, &corev1.Node{}, "", name)
	if err != nil {
		return err
	}
	err = t.call(node, do)
	return location{node: node}.explain(err)
}

func (t *Trash) call(node *corev1.Node, do func(trashv1.NodeTrashServiceClient) error) error {
	conn, err := t.service.Connect(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	return do(trashv1.NewNodeTrashServiceClient(conn))
}
