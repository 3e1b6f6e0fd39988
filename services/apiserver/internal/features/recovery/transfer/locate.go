package transfer

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const notLocal = "PVC %s is not a local volume: start a pod that mounts it, and copy the files with `kubectl cp` or `kubectl exec -i`"

// location is where a PVC's data is.
type location struct {
	node   *corev1.Node
	volume *transferv1.Volume
}

// onNode calls do with a connection to the node of a PVC's volume.
func (s *Service) onNode(ctx context.Context, claim *claim, do func(transferv1.NodeTransferServiceClient, location) error) error {
	at, err := s.locate(ctx, claim)
	if err != nil {
		return err
	}
	conn, err := s.Connect(at.node)
	if err != nil {
		return at.explain(err)
	}
	defer conn.Close()
	return do(transferv1.NewNodeTransferServiceClient(conn), at)
}

func (s *Service) locate(ctx context.Context, claim *claim) (at location, err error) {
	if !volumebinding.Bound(claim) {
		return at, rejection("PVC %s is %s, so it has no data", claim.Name, claim.Status.Phase)
	}
	pv, err := read(ctx, s, &corev1.PersistentVolume{}, "", claim.Spec.VolumeName)
	if err != nil {
		return at, err
	}
	host := volumebinding.LocalHost(pv)
	if host == "" {
		return at, rejection(notLocal, claim.Name)
	}
	nodes, err := list(ctx, s, &corev1.Node{}, "", "")
	if err != nil {
		return at, err
	}
	node := access.HostOwner(host, nodes)
	if node == nil {
		return at, rejection("the volume is on node %s, which no longer exists: `muster volume list` shows its standby and its last backup", host)
	}
	security, err := s.Objects.SecurityLevel(ctx, s.target(&corev1.Pod{}, claim.Namespace, ""))
	if err != nil {
		return at, err
	}
	return location{node, &transferv1.Volume{
		Name: pv.Name, Uid: string(pv.UID), ClaimUid: string(claim.UID), PodSecurity: security,
	}}, nil
}

// explain converts the error of a call to the node.
func (at location) explain(err error) error {
	s := status.Convert(err)
	if s.Code() == codes.Unavailable {
		return status.Errorf(s.Code(), "node %s does not respond: %s", at.node.Name, s.Message())
	}
	return s.Err()
}

func rejection(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, format, args...)
}

func (s *Service) target(of registry.Object, namespace, name string) objects.Target {
	kind, _ := s.Objects.Kinds().Of(of) // Built-in kinds are always served.
	return objects.Target{Kind: kind, Namespace: namespace, Name: name}
}

// read returns an object of the type of empty, without checking permissions.
func read[T registry.Object](ctx context.Context, s *Service, empty T, namespace, name string) (T, error) {
	stored, err := s.Objects.Read(ctx, s.target(empty, namespace, name))
	if err != nil {
		return empty, err
	}
	return decode(stored, empty)
}

// list returns the objects that match a field selector, without checking permissions.
func list[T registry.Object](ctx context.Context, s *Service, empty T, namespace, fields string) ([]T, error) {
	stored, err := s.Objects.ReadList(ctx, s.target(empty, namespace, ""), "", fields)
	all := make([]T, len(stored))
	for i := 0; i < len(stored) && err == nil; i++ {
		all[i], err = decode(stored[i], empty)
	}
	return all, err
}

func decode[T registry.Object](stored objects.Stored, empty T) (T, error) {
	obj, err := stored.Decode()
	if err != nil {
		return empty, err
	}
	return obj.(T), nil
}
