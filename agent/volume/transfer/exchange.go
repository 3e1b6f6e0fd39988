package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// replace is the one way in which a volume gets other data. exchange swaps the directory. The volume is locked, and no
// pod uses it.
func (s *Service) replace(ctx context.Context, pv *corev1.PersistentVolume, exchange func() error) error {
	local := s.cfg.Local
	volume := driver.Volume{Handle: pv.Spec.CSI.VolumeHandle, Size: volumebinding.Size(pv.Spec.Capacity)}
	if err := s.cfg.Replicas.Overwriting(volume.Handle); err != nil {
		return err
	}
	// As for a pod's first mount, the path is recorded before the directory has data.
	if err := local.Stage(ctx, volume, ""); err != nil {
		return err
	}
	if err := s.cfg.API.Annotate(ctx, pv.Name, persistent.Describe(local, volume.Handle)); err != nil {
		return fmt.Errorf("annotate PersistentVolume with its path: %w", err)
	}
	if err := exchange(); err != nil {
		return err
	}
	local.SetClaim(volume.Handle, pv.Spec.ClaimRef.Namespace+"/"+pv.Spec.ClaimRef.Name)
	_ = local.Grow(ctx, volume) // The PVC may have been expanded meanwhile. A failure leaves the former limit.
	return nil
}

// Exchange implements NodeTransferService. The caller repeats the call after every error but DATA_LOSS and UNIMPLEMENTED.
func (s *Service) Exchange(ctx context.Context, r *transferv1.ExchangeRequest) (*transferv1.ExchangeResponse, error) {
	response := &transferv1.ExchangeResponse{Directory: r.GetDirectory()}
	err := s.lockedPair(ctx, r.GetVolume(), r.GetStaged(), func(pv, staged *corev1.PersistentVolume, inUse bool) (err error) {
		switch {
		case r.GetDirectory() == "":
			response.Directory, err = s.prepareExchange(staged)
			return err
		case r.GetRestore() == "" || pv.Annotations[localvolume.AnnotationHeld] != r.GetRestore():
			return errors.New("the restore has ended")
		case inUse:
			return status.Error(codes.Aborted, errInUse.Error())
		}
		return s.exchange(ctx, pv, staged, r.GetDirectory())
	})
	return response, err
}

// lockedPair is locked for two volumes.
func (s *Service) lockedPair(ctx context.Context, a, b *transferv1.Volume, do func(a, b *corev1.PersistentVolume, inUse bool) error) error {
	first, err := s.read(ctx, a)
	if err != nil {
		return err
	}
	second, err := s.read(ctx, b)
	if err != nil {
		return err
	}
	if first.Spec.CSI.VolumeHandle == second.Spec.CSI.VolumeHandle {
		return errors.New("both PersistentVolumes have the same directory")
	}
	if first.Spec.CSI.VolumeHandle > second.Spec.CSI.VolumeHandle { // Locks are nested in the order of their handles.
		return s.lockedPair(ctx, b, a, func(b, a *corev1.PersistentVolume, inUse bool) error { return do(a, b, inUse) })
	}
	return s.locked(ctx, a, func(first *corev1.PersistentVolume, pods []string) error {
		return s.locked(ctx, b, func(second *corev1.PersistentVolume, others []string) error {
			return do(first, second, len(pods)+len(others) > 0)
		})
	})
}

// prepareExchange finds what would make an exchange fail, while the pods still run.
func (s *Service) prepareExchange(staged *corev1.PersistentVolume) (directory string, _ error) {
	directory, err := s.cfg.Local.Identity(staged.Spec.CSI.VolumeHandle)
	if errors.Is(err, fs.ErrNotExist) {
		return "", status.Error(codes.DataLoss, "the restored data is no longer on the node")
	}
	if err == nil && !s.cfg.Local.CanExchange() {
		return "", status.Error(codes.Unimplemented, "the file system cannot exchange directories")
	}
	return directory, err
}

// exchange gives pv the directory, unless an earlier call has done that.
func (s *Service) exchange(ctx context.Context, pv, staged *corev1.PersistentVolume, directory string) error {
	local := s.cfg.Local
	handle := pv.Spec.CSI.VolumeHandle
	stagedHandle := staged.Spec.CSI.VolumeHandle
	present, err := local.Identity(handle)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if present == directory {
		return s.replace(ctx, pv, local.SyncNames)
	}
	waiting, err := s.prepareExchange(staged)
	if err != nil {
		return err
	}
	if waiting != directory {
		return status.Error(codes.DataLoss, "another directory has replaced the restored data")
	}
	if err := s.cfg.Replicas.Overwriting(stagedHandle); err != nil {
		return err
	}
	return s.replace(ctx, pv, func() error {
		local.CopyClaim(handle, local.Path(stagedHandle))
		return local.Exchange(local.Path(stagedHandle), handle)
	})
}
