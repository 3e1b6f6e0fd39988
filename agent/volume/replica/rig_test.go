package replica_test

import (
	"context"
	"errors"
	"maps"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/replicatest"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

var errDown = errors.New("down")

// rig is a cluster with the nodes a, b and c. The test plays the controller.
type rig struct {
	t     *testing.T
	nodes map[string]*node

	mu       sync.Mutex
	volumes  map[string]*corev1.PersistentVolume
	probed   map[string]time.Time
	reported map[string]corev1.PersistentVolumeClaimCondition
	apiDelay time.Duration // of each API call
}

type node struct {
	*replicatest.Machine
	rig  *rig
	host string
	// The rig's lock guards the fields below. The process crashes at its step number crashAt.
	process           *process
	isolated, apiDown bool
	steps             []string
	crashAt           int
	stall             time.Duration // of the next capture
	captureTime       time.Duration // of every capture
	journalTime       time.Duration // of every received update of a volume
	tooLarge          string        // the handle of a volume whose copy does not fit
	object            corev1.Node
	// hang, if not nil, blocks inspections until it is closed. diskErr is the result of the disk's tests.
	hang     chan struct{}
	diskErr  error
	findings []finding.Finding // of the warning events
}

type process struct {
	*replica.Node
	conn *grpc.ClientConn
	stop func()
}

// newRig creates a group of volumes on node a, with the content "NAME 1".
func newRig(t *testing.T, names ...string) *rig {
	r := &rig{t: t, nodes: map[string]*node{}, volumes: map[string]*corev1.PersistentVolume{}, probed: map[string]time.Time{}}
	r.reported = map[string]corev1.PersistentVolumeClaimCondition{}
	for _, host := range []string{"a", "b", "c"} {
		r.nodes[host] = &node{Machine: replicatest.NewMachine(), rig: r, host: host}
	}
	for _, name := range names {
		claim := &corev1.PersistentVolumeClaim{Namespace: "default", Name: name}
		pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "a")
		pv.Name, pv.UID, pv.Spec.CSI.VolumeHandle = name, types.UID("uid-"+name), name
		pv.Spec.ClaimRef, pv.Spec.PersistentVolumeReclaimPolicy = &corev1.ObjectReference{Name: name}, corev1.PersistentVolumeReclaimDelete
		pv.Annotations = map[string]string{persistent.PathAnnotation: "/" + name}
		r.volumes[name] = pv
	}
	r.write("a", "1")
	for _, n := range r.nodes {
		n.restart()
		t.Cleanup(func() { n.agent().stop() })
	}
	return r
}

func (r *rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) list() (volumes []*corev1.PersistentVolume) {
	r.locked(func() {
		for _, pv := range r.volumes {
			volumes = append(volumes, pv)
		}
	})
	return volumes
}

func (r *rig) write(host, version string) {
	for _, pv := range r.list() {
		r.nodes[host].Write(pv.Name, pv.Name+" "+version)
	}
}

// expect checks the version of all volumes in a place. The version "" expects no directory.
func (r *rig) expect(host string, at replica.Place, version string) {
	r.t.Helper()
	for _, pv := range r.list() {
		if got, exists := r.nodes[host].Read(pv.Name, at); exists != (version != "") || (exists && got != pv.Name+" "+version) {
			r.t.Fatalf("node %s has %q in place %d, want version %q", host, got, at, version)
		}
	}
}

func (r *rig) edit(change func(*corev1.PersistentVolume)) {
	r.locked(func() {
		for name := range r.volumes {
			r.editLocked(name, change)
		}
	})
}

func (r *rig) editLocked(name string, change func(*corev1.PersistentVolume)) {
	pv := r.volumes[name].DeepCopy()
	change(pv)
	version, _ := strconv.Atoi(pv.ResourceVersion)
	pv.ResourceVersion, r.volumes[name] = strconv.Itoa(version+1), pv
	for _, n := range r.nodes {
		n.process.Changed()
	}
}

func (r *rig) place(primary string, p localvolume.Placement) {
	p.Group = "group"
	r.edit(func(pv *corev1.PersistentVolume) {
		pv.Spec.NodeAffinity = localvolume.Affinity(primary)
		localvolume.SetPlacement(pv, p)
	})
}

func (r *rig) refs() (refs []*volumev1.ReplicaVolume) {
	for _, pv := range r.list() {
		p := localvolume.PlacementOf(pv)
		refs = append(refs, &volumev1.ReplicaVolume{Name: pv.Name, Uid: string(pv.UID), Epoch: p.Epoch, Term: p.Term})
	}
	return refs
}

func (r *rig) must(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (n *node) agent() (p *process) {
	n.rig.locked(func() { p = n.process })
	return p
}

// mount passes a pod through the gates of all volumes.
func (n *node) mount(pod string) (err error) {
	ctx := n.rig.t.Context()
	for _, pv := range n.rig.list() {
		err = errors.Join(err, n.Mount(ctx, pv.Name, pod, func() error {
			return n.agent().Gate(ctx, &corev1.Pod{UID: types.UID(pod)}, pv)
		}))
	}
	return err
}

func (n *node) seal(target string) error {
	_, err := n.agent().Seal(n.rig.t.Context(), &volumev1.SealRequest{Volumes: n.rig.refs(), Target: target})
	return err
}

func (n *node) activate() error {
	_, err := n.agent().Activate(n.rig.t.Context(), &volumev1.ActivateRequest{Volumes: n.rig.refs()})
	return err
}

func (n *node) fence() error {
	_, err := n.agent().Fence(n.rig.t.Context(), &volumev1.FenceRequest{Volumes: n.rig.refs()})
	return err
}

// retire activates the primary first, as the controller does.
func (n *node) retire() error {
	refs := n.rig.refs()
	active, err := n.rig.nodes[volumebinding.LocalHost(n.rig.list()[0])].agent().Activate(n.rig.t.Context(), &volumev1.ActivateRequest{Volumes: refs})
	if err != nil {
		return err
	}
	for i, ref := range refs {
		ref.Lineage = active.GetLineages()[i]
		if _, err := n.agent().Retire(n.rig.t.Context(), &volumev1.RetireRequest{Volume: ref}); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) restart() {
	if old := n.agent(); old != nil {
		old.stop()
	}
	cfg := replica.Config{
		Host: n.host, API: n, Peer: n.peer, Pods: func() []*corev1.Pod { return nil }, Volumes: n.rig.list,
		Node: func() (object *corev1.Node) {
			n.rig.locked(func() { object = n.object.DeepCopy() })
			return object
		},
		Warn: func(_ *corev1.PersistentVolume, _, _ string, args ...any) {
			for _, arg := range args {
				err, _ := arg.(error)
				n.rig.locked(func() { n.findings = append(n.findings, finding.In(err)...) })
			}
		},
		Caller: func(ctx context.Context) string { return metadata.ValueFromIncomingContext(ctx, "caller")[0] },
	}
	crashed := false
	n.Attach(&cfg, func(name string) (err error) {
		var stall time.Duration
		defer func() { time.Sleep(stall) }()
		n.rig.locked(func() {
			if name == "capture" {
				stall, n.stall = n.stall+n.captureTime, 0
			}
			if name == "journal" {
				stall = n.journalTime
			}
			if !crashed {
				n.steps = append(n.steps, name)
			}
			crashed = crashed || len(n.steps) == n.crashAt
			if crashed {
				err = errDown
			}
		})
		return err
	})
	cfg.Disk, cfg.DiskFailure = hangingDisk{cfg.Disk, n}, n.diskFailure
	p, listener, server := &process{Node: replica.New(cfg)}, bufconn.Listen(4096), grpc.NewServer()
	volumev1.RegisterReplicaServiceServer(server, p.Node)
	conn, err := grpc.NewClient("passthrough:///"+n.host, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	n.rig.must(nil, err)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	p.conn, p.stop = conn, func() { cancel(); server.Stop(); _ = conn.Close(); wg.Wait() }
	n.rig.locked(func() { n.process = p })
	wg.Go(func() { _ = server.Serve(listener) })
	wg.Go(func() { _ = p.Run(ctx) })
}

func (n *node) peer(host string) (client volumev1.ReplicaServiceClient, err error) {
	n.rig.locked(func() {
		if other := n.rig.nodes[host]; other == nil || n.isolated || other.isolated {
			err = errDown
		} else {
			client = volumev1.NewReplicaServiceClient(signedConn{other.process.conn, n.host})
		}
	})
	return client, err
}

type signedConn struct {
	conn   *grpc.ClientConn
	caller string
}

func (c signedConn) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	return c.conn.Invoke(metadata.AppendToOutgoingContext(ctx, "caller", c.caller), method, request, response, options...)
}

func (c signedConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.conn.NewStream(metadata.AppendToOutgoingContext(ctx, "caller", c.caller), desc, method, options...)
}

func (n *node) call(ctx context.Context, f func() error) (err error) {
	var delay time.Duration
	n.rig.locked(func() { delay = n.rig.apiDelay })
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	n.rig.locked(func() {
		if err = errDown; !n.isolated && !n.apiDown {
			err = f()
		}
	})
	return err
}

func (n *node) Volume(ctx context.Context, name string) (pv *corev1.PersistentVolume, err error) {
	err = n.call(ctx, func() error {
		pv = n.rig.volumes[name]
		if pv == nil {
			return apierrors.NewNotFound(corev1.Resource("persistentvolumes"), name)
		}
		return nil
	})
	return pv, err
}

func (n *node) Annotate(ctx context.Context, pv *corev1.PersistentVolume, annotations map[string]string) error {
	return n.call(ctx, func() error {
		if n.rig.volumes[pv.Name].ResourceVersion != pv.ResourceVersion {
			return errors.New("conflict")
		}
		n.rig.editLocked(pv.Name, func(pv *corev1.PersistentVolume) { maps.Copy(pv.Annotations, annotations) })
		return nil
	})
}

func (n *node) SetCondition(ctx context.Context, claim *corev1.ObjectReference, condition corev1.PersistentVolumeClaimCondition) error {
	return n.call(ctx, func() error {
		n.rig.probed[claim.Name], n.rig.reported[claim.Name] = condition.LastProbeTime.Time, condition
		return nil
	})
}

func (n *node) Claim(ctx context.Context, ref *corev1.ObjectReference) (*corev1.PersistentVolumeClaim, error) {
	claim := &corev1.PersistentVolumeClaim{}
	return claim, n.call(ctx, func() error {
		claim.Status.Conditions = append(claim.Status.Conditions, n.rig.reported[ref.Name])
		return nil
	})
}
