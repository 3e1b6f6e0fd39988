// Package persistent mounts PVCs, NFS shares and image volumes. It resolves a pod's volume to its source, and
// calls the matching built-in driver or hands the volume to package csi.
package persistent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	podvolume "github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/localdisk"
	"github.com/musterhq/muster/agent/volume/nfs"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/keylock"
	"github.com/musterhq/muster/sdk"
)

// API is the part of the Kubernetes API that this package uses. Missing objects result in NotFound errors.
type API interface {
	Claim(ctx context.Context, namespace, name string) (*corev1.PersistentVolumeClaim, error)
	Volume(ctx context.Context, name string) (*corev1.PersistentVolume, error)
	// Annotate adds annotations to a PersistentVolume.
	Annotate(ctx context.Context, volume string, annotations map[string]string) error
	// UpdateClaimStatus writes the status of a PVC.
	UpdateClaimStatus(ctx context.Context, claim *corev1.PersistentVolumeClaim) error
}

// Events records pod events.
type Events interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// Config configures Volumes.
type Config struct {
	// Dir holds a directory for each pod. It must be outside the pods' own directories, so that deleting those
	// directories can never reach a mounted volume.
	Dir string
	// Local is the driver for volumes under the data directory.
	Local directory.Driver
	// Images mounts images that are on the node.
	Images Images
	// CSI mounts the volumes of external drivers. If it is nil, the node has no such drivers.
	CSI *csi.Manager
	// Gate may be nil.
	Gate Gate
	// Node returns the labels of this node.
	Node     func() map[string]string
	BackedUp podvolume.BackedUp
	API      API
	Events   Events
	Logger   *slog.Logger
}

// Volumes manages the mounts of this node's pods. It is safe for concurrent use, but calls for the same pod
// must not overlap.
type Volumes struct {
	cfg     Config
	drivers map[string]driver.Driver
	busy    keylock.Locks      // by volume ID
	probes  singleflight.Group // by path
	statfs  func(string, *unix.Statfs_t) error

	mu      sync.Mutex
	records map[mountKey]*record
}

// New loads the mounts that earlier processes recorded.
func New(cfg Config) (*Volumes, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.CSI == nil {
		cfg.CSI = &csi.Manager{}
	}
	records, err := readRecords(cfg.Dir, cfg.Logger)
	if err != nil {
		return nil, err
	}
	return &Volumes{
		cfg: cfg, records: records, statfs: unix.Statfs,
		drivers: map[string]driver.Driver{
			volumebinding.LocalDriver: cfg.Local, localDriver: localdisk.Driver{}, hostPathDriver: hostPath{}, nfsDriver: nfs.Driver{},
			imageDriver: image{images: cfg.Images},
		},
	}, nil
}

// Mount mounts a volume for a pod and returns its host path. It is idempotent, and calls the API only until
// it has succeeded. For a CSI volume, the error may be a *driver.Pending.
func (s *Volumes) Mount(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) (string, error) {
	at := mountKey{string(pod.UID), v.Name}
	if r := s.record(at); r != nil && r.ready {
		return at.target(s.cfg.Dir), nil
	}
	if path := s.cfg.CSI.Mounted(pod, v.Name); path != "" {
		return path, nil
	}
	src, err := s.find(ctx, pod, v)
	if err != nil {
		return "", err
	}
	if src.external != nil {
		return s.cfg.CSI.Mount(pod, v.Name, *src.external)
	}
	d := s.drivers[src.Driver]
	unlock, err := s.busy.Lock(ctx, src.id())
	if err != nil {
		return "", err
	}
	defer unlock()
	if src.local != nil {
		if err := s.admit(ctx, pod, src.local); err != nil {
			return "", discarded(err, src)
		}
	}
	claim := src.claim
	src.local, src.claim = nil, nil // The record must not retain the objects.
	others := s.users(src.id(), at.pod)
	if src.Exclusive && len(others) > 0 {
		return "", driver.ErrExclusive
	}
	if !src.Shared && s.isAbandoned(src.id()) {
		return "", driver.ErrAbandoned
	}
	r, err := s.recordMount(at, src)
	if err != nil {
		return "", err
	}
	if err := s.publish(ctx, d, src, at); err != nil {
		return "", discarded(err, src)
	}
	if src.Driver == volumebinding.LocalDriver {
		s.cfg.Local.SetMountedClaim(src.Volume.Handle, claim, v.Ephemeral != nil)
	}
	if err := s.applyFSGroup(pod, at, r, len(others) > 0); err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.ready = true
	return at.target(s.cfg.Dir), nil
}

// discarded marks the error of a lost volume whose PVC is being deleted. The PersistentVolume outlives the PVC if
// another node has a copy.
func discarded(err error, src source) error {
	if errors.Is(err, driver.ErrLost) && src.deleting {
		return fmt.Errorf("%w, and %w", driver.ErrLost, driver.ErrDiscarded)
	}
	return err
}

func (s *Volumes) publish(ctx context.Context, d driver.Driver, src source, at mountKey) error {
	if err := os.MkdirAll(s.stagingDir(), 0o750); err != nil {
		return err
	}
	if err := d.Stage(ctx, src.Volume, s.staging(src)); err != nil {
		return err
	}
	if src.Driver == volumebinding.LocalDriver && src.Volume.Attributes[directory.Made] == "" {
		// From now on, the directory may hold user data.
		if err := s.cfg.API.Annotate(ctx, src.Name, Describe(s.cfg.Local, src.Volume.Handle)); err != nil {
			return fmt.Errorf("annotate PersistentVolume with its path: %w", err)
		}
	}
	return d.Publish(ctx, src.Volume, s.staging(src), at.target(s.cfg.Dir))
}

func (s *Volumes) stagingDir() string { return filepath.Join(s.cfg.Dir, ".staged") }

// Release unmounts a pod's volumes after its containers have terminated. It is idempotent.
func (s *Volumes) Release(ctx context.Context, podUID string) error {
	var errs []error
	for _, at := range s.mountsOf(podUID) {
		errs = append(errs, s.release(ctx, at))
	}
	if err := errors.Join(append(errs, s.cfg.CSI.Release(ctx, podUID))...); err != nil {
		return err
	}
	return safedir.Remove(filepath.Join(s.cfg.Dir, podUID))
}

// Halt unmounts the CSI volumes of stopped pods before a node shutdown. Call it after Run has returned.
func (s *Volumes) Halt(ctx context.Context, podUIDs []string) { s.cfg.CSI.Halt(ctx, podUIDs) }

// ReportHalted reports which volumes Halt has unmounted.
func (s *Volumes) ReportHalted(ctx context.Context, dial func() (*sdk.Client, error)) {
	s.cfg.CSI.ReportHalted(ctx, dial)
}

func (s *Volumes) release(ctx context.Context, at mountKey) error {
	r := s.record(at)
	d := s.drivers[r.Driver]
	if d == nil {
		return fmt.Errorf("release volume %s: %w", at.volume, unknownDriver(r.Driver))
	}
	unlock, err := s.busy.Lock(ctx, r.id())
	if err != nil {
		return err
	}
	defer unlock()
	if err := d.Unpublish(ctx, r.Volume, at.target(s.cfg.Dir)); err != nil {
		return fmt.Errorf("release volume %s: %w", at.volume, err)
	}
	if len(s.users(r.id(), at.pod)) == 0 {
		if err := d.Unstage(ctx, r.Volume, s.staging(r.source)); err != nil {
			return fmt.Errorf("release volume %s: %w", at.volume, err)
		}
	}
	return s.forget(at)
}

// InUse reports whether a pod on this node uses the volume.
func (s *Volumes) InUse(driverName, handle string) bool {
	return len(s.users(source{Driver: driverName, Volume: driver.Volume{Handle: handle}}.id(), "")) > 0
}
