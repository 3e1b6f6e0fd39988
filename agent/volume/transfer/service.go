// Package transfer imports tar archives into this node's local volumes, exports them, and exchanges the data of
// two volumes, at a server's request.
package transfer

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/process/fair"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// maxTransfers bounds the agent's memory. Additional transfers are rejected instead of queued, because the two ends
// of a pipe could wait for each other.
const maxTransfers = 16

// Replicas is the node's part in standbys and moves, as replica.Node implements it.
type Replicas interface {
	// Gate, without a pod, returns an error unless this node is the volume's current primary.
	Gate(ctx context.Context, pod *corev1.Pod, pv *corev1.PersistentVolume) error
	// Intact returns an error if the node has lost a volume's data.
	Intact(handle string) error
	// Overwriting is called before a volume gets other data.
	Overwriting(handle string) error
}

// Config configures a Service. Its functions are called concurrently.
type Config struct {
	// Host is the node's hostname label.
	Host     string
	Local    directory.Driver
	API      persistent.API
	Replicas Replicas
	// Locked is the method of persistent.Volumes, Capture of snapshot.Manager, and Write of space.Keeper.
	Locked  func(ctx context.Context, handle string, do func(pods []string) error) error
	Capture func(ctx context.Context, handles []string) ([]snapshot.Tree, func(), error)
	Write   func(ctx context.Context, r space.Request, do func(context.Context) error) error
	// Exchange and Keeps are the methods of trash.Trash.
	Exchange func(dir string, pv *corev1.PersistentVolume) (id string, err error)
	Keeps    func(ctx context.Context, pv *corev1.PersistentVolume) bool
	// PodsDir has a directory for each pod's UID, which is deleted with the pod.
	PodsDir string
	// Wake lets the pods that have waited for an import retry their mounts.
	Wake func(pv *corev1.PersistentVolume)
}

// Service implements NodeTransferService.
type Service struct {
	transferv1.UnimplementedNodeTransferServiceServer
	cfg   Config
	slots fair.Quota // by namespace
	// importing has the handles of the volumes that are being imported into.
	importing sync.Map
	// gate keeps an import from ending while a pod is being marked as waiting for it.
	gate sync.Mutex
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, slots: fair.Quota{Size: maxTransfers}} }

// inSlot runs a transfer in a slot of the volume's namespace.
func (s *Service) inSlot(ctx context.Context, v *transferv1.Volume, transfer func() error) error {
	pv, err := s.read(ctx, v)
	if err != nil {
		return err
	}
	namespace := pv.Spec.ClaimRef.Namespace
	if !s.slots.Take(namespace) {
		return status.Errorf(codes.ResourceExhausted,
			"the namespace's share of the node's limit of %d concurrent imports and exports is reached: try again later", maxTransfers)
	}
	defer s.slots.Return(namespace)
	return transfer()
}

// serve runs a transfer, and converts its error.
func (s *Service) serve(ctx context.Context, v *transferv1.Volume, transfer func() error) error {
	err := s.inSlot(ctx, v, transfer)
	if err == nil {
		return nil
	}
	code := codes.FailedPrecondition
	if errors.Is(err, space.ErrNoSpace) {
		code = codes.ResourceExhausted
	}
	known, ok := status.FromError(err)
	if ok {
		code = known.Code()
	}
	return status.Error(code, strings.ToValidUTF8(known.Message(), "?"))
}

// read returns the PersistentVolume if it still is what the server has authorized access to.
func (s *Service) read(ctx context.Context, v *transferv1.Volume) (*corev1.PersistentVolume, error) {
	pv, err := s.cfg.API.Volume(ctx, v.GetName())
	if err != nil {
		return nil, err
	}
	_, waiting := localvolume.SourceOf(pv)
	switch claim := pv.Spec.ClaimRef; {
	case string(pv.UID) != v.GetUid() || claim == nil || string(claim.UID) != v.GetClaimUid() || pv.Status.Phase == corev1.VolumeReleased:
		return nil, errors.New("the PVC was deleted")
	case volumebinding.LocalHost(pv) != s.cfg.Host:
		return nil, errors.New("the volume has moved to another node: try again")
	case waiting:
		return nil, errors.New("the volume is waiting for its data from a backup, a snapshot or another volume: see the PVC's events")
	}
	return pv, directory.CheckHandle(pv.Spec.CSI.VolumeHandle)
}

// locked calls do with the current PersistentVolume, while no pod can mount it and no move can seal it.
func (s *Service) locked(ctx context.Context, v *transferv1.Volume, do func(pv *corev1.PersistentVolume, pods []string) error) error {
	pv, err := s.read(ctx, v)
	if err != nil {
		return err
	}
	return s.cfg.Locked(ctx, pv.Spec.CSI.VolumeHandle, func(pods []string) error {
		pv, err := s.read(ctx, v)
		if err != nil {
			return err
		}
		if err := s.cfg.Replicas.Gate(ctx, nil, pv); err != nil {
			return err
		}
		return do(pv, pods)
	})
}

// Pack implements NodeTransferService.
func (s *Service) Pack(r *transferv1.PackRequest, stream transferv1.NodeTransferService_PackServer) error {
	return s.serve(stream.Context(), r.GetVolume(), func() error { return s.pack(stream.Context(), r.GetVolume(), stream.Send) })
}

func (s *Service) pack(ctx context.Context, v *transferv1.Volume, send func(*transferv1.PackResponse) error) error {
	var handle, claim string
	var size int64
	err := s.locked(ctx, v, func(pv *corev1.PersistentVolume, _ []string) error {
		handle, claim, size = pv.Spec.CSI.VolumeHandle, claimOf(pv), volumebinding.Size(pv.Spec.Capacity)
		return s.cfg.Replicas.Intact(handle)
	})
	if err != nil {
		return err
	}
	trees, release, err := s.cfg.Capture(ctx, []string{handle})
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := budget.WithTime(ctx, size)
	defer cancel()
	out := archive.NewSender(func(data []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return send(&transferv1.PackResponse{Part: &transferv1.ExportResponse{Data: data}})
	})
	if err := archive.WriteOrigin(out, claim); err != nil {
		return err
	}
	summary, err := archive.Pack(ctx, out, trees[0].Dir, archive.Level(v.GetPodSecurity()))
	// A capture that became invalid explains a failed read.
	if err := cmp.Or(trees[0].Verify(ctx), err); err != nil {
		return budget.Explain(ctx, err)
	}
	if err := cmp.Or(archive.End(out), out.Flush()); err != nil {
		return budget.Explain(ctx, err)
	}
	return send(&transferv1.PackResponse{Part: &transferv1.ExportResponse{Summary: summaryOf(summary)}})
}

func summaryOf(s archive.Summary) *transferv1.Summary {
	return &transferv1.Summary{Files: s.Files, Bytes: s.Bytes, Warnings: s.Warnings()}
}
