// Package replica keeps copies of local volumes on other nodes, and performs a node's steps of a move or a
// promotion. It reaches the disk, the kernel, the API and its peers only through Config. See DESIGN.md.
package replica

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// Config configures a Node. Its functions and interfaces are called concurrently.
type Config struct {
	// Host is this node's hostname label.
	Host string
	// Volumes returns the cached PersistentVolumes whose primary is this node, and Pods this node's pods. Both
	// must be synced before Run.
	Volumes func() []*corev1.PersistentVolume
	Pods    func() []*corev1.Pod
	// Peer returns a client for the node with a hostname label.
	Peer func(host string) (volumev1.ReplicaServiceClient, error)
	// Caller returns the hostname label of the node that makes an RPC.
	Caller func(ctx context.Context) string
	API    API
	Mounts Mounts
	Store  Store
	Disk   Disk
	Fence  Fence
	// DiskFailure returns an error, without blocking, while tests of the disk fail. Disk.Inspect must then return
	// ErrDiskFailed without blocking too. It may be nil.
	DiskFailure func() error
	// Node returns this node, or nil if it cannot be read. It must not use a cache. The field may be nil.
	Node func() *corev1.Node
	// Describe returns the annotations that a volume gets when it is activated on this node. It may be nil.
	Describe func(handle string) map[string]string
	// Warn records a warning event on a volume's PVC. An argument may carry a finding. Warn may be nil.
	Warn   func(pv *corev1.PersistentVolume, reason, format string, args ...any)
	Logger *slog.Logger
}

// API is the part of the Kubernetes API that this package uses.
type API interface {
	// Volume is a linearizable read.
	Volume(ctx context.Context, name string) (*corev1.PersistentVolume, error)
	// Annotate adds annotations, provided that the PersistentVolume still has the resource version of pv.
	// An empty value removes the annotation.
	Annotate(ctx context.Context, pv *corev1.PersistentVolume, annotations map[string]string) error
	// Claim reads a PVC.
	Claim(ctx context.Context, claim *corev1.ObjectReference) (*corev1.PersistentVolumeClaim, error)
	// SetCondition adds or replaces one condition of a PVC.
	SetCondition(ctx context.Context, claim *corev1.ObjectReference, condition corev1.PersistentVolumeClaimCondition) error
}

// Mounts knows which pods use a volume, also after an agent restart. A pod becomes a user under the same hold of
// the volume's lock in which Gate admitted it.
type Mounts interface {
	// Locked calls do under a volume's lock, with the UIDs of the pods that use it.
	Locked(ctx context.Context, handle string, do func(pods []string) error) error
	// Users returns the UIDs of the pods that use a volume, without waiting for its lock.
	Users(handle string) []string
}

// Store keeps the records, by volume handle. Save is atomic and durable. Neither side modifies a map afterwards.
type Store interface {
	Load() (map[string]Record, error)
	Save(map[string]Record) error
}

// Volume identifies a volume's data on the disk. Size is its capacity in bytes.
type Volume struct {
	Handle string
	Size   int64
	// Yields is true in Receive for the copy of an optional standby.
	Yields bool
}

// Place is where a node has a volume's data.
type Place int

const (
	// Live is the directory that pods mount.
	Live Place = iota
	// Copy is the directory that receives generations.
	Copy
	// Aside is a new directory that only an administrator deletes.
	Aside
	// Nowhere is the source of an empty volume, and the destination of deleted data.
	Nowhere
)

// Directory describes a volume's directory in one place.
type Directory struct {
	Path          string
	Exists, Empty bool
	// ID differs for a directory that has replaced another. It is empty if the file system cannot tell.
	ID string
}

// ErrDiskFailed means that a file system returns I/O errors, has become read-only, or hangs.
var ErrDiskFailed = errors.New("the disk has failed")

// ErrFull means that a transfer does not fit on the disk.
var ErrFull = errors.New(localvolume.CopyDiskFull)

// Disk holds the data. A method that succeeds has made its change durable.
type Disk interface {
	// Has reports whether there is a directory in Live or Copy.
	Has(v Volume, at Place) (bool, error)
	// Inspect describes the directory in Live or Copy, and writes nothing. The error may be an ErrDiskFailed.
	Inspect(v Volume, at Place) (Directory, error)
	// List returns the handles that have a Live directory.
	List() ([]string, error)
	// Move atomically moves a directory, never onto data, and returns its new path. It does nothing and returns
	// "" if there is no directory. Moving a Copy discards its journal.
	Move(v Volume, from, to Place) (path string, err error)
	// Capture returns the Live content of volumes at one instant. base is nil, or the earlier capture of the same
	// volumes that the receiver has. An optional capture uses only space that nothing else needs.
	Capture(ctx context.Context, handles []string, base Capture, optional bool) (Capture, error)
	// Receive is the other end of Capture.Send. If first is true, it writes the Copy, which may be missing or
	// partial. Otherwise it replaces the Copy's journal.
	Receive(ctx context.Context, v Volume, first bool, peer io.ReadWriter) error
	// Apply replays and removes the journal, if there is one. It can be repeated after a crash.
	Apply(v Volume) error
	// Surplus reports whether the disk needs the space of copies that yield, and returns the handles that should go in
	// addition to those in named.
	Surplus(ctx context.Context, named []string) (handles []string, isShort bool)
}

// Capture is the content of a group at one instant.
type Capture interface {
	// Send transfers the i-th volume.
	Send(ctx context.Context, i int, peer io.ReadWriter) error
	// Pause returns how long the pods were paused.
	Pause() time.Duration
	// Release ends the use of Send.
	Release()
	// Unchanged reports whether the volumes still have this content. It is called after Release.
	Unchanged(ctx context.Context) bool
}

// Fence cuts pods off from the network, even while the agent does not run. Its methods take a pod's UID, and do
// nothing for a pod without a sandbox.
type Fence interface {
	// Check returns why the pod cannot be fenced.
	Check(ctx context.Context, pod string) error
	// Limit lets the pod use the network until a deadline, and never longer. The zero deadline keeps the pod's
	// current deadline, and cuts off a pod that has none. Limit fails if Check does.
	Limit(ctx context.Context, pod string, until time.Time) error
	// Lift removes the limit.
	Lift(ctx context.Context, pod string) error
}
