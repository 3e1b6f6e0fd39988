package volumesim_test

import (
	"context"
	"log/slog"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/replicatest"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	placement "github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

// host runs an agent or a controller, and restarts it after a crash. The world's lock protects the fields.
type host struct {
	w       *world
	name    string
	machine *replicatest.Machine // nil for a controller
	kill    context.CancelFunc
	// The process is down, paused, or falsely reported as not Ready until these times.
	down, paused, suspected time.Time
	// held keeps the process down.
	held bool
	// broken is true while the disk returns I/O errors.
	broken bool
	// stuck is when the pods can terminate again.
	stuck time.Time
	// running has the epoch in which each running pod started.
	running map[string]int64
}

func (h *host) left(until *time.Time) (d time.Duration) {
	h.w.locked(func() {
		d = time.Until(*until)
		if until == &h.down && h.held {
			d = time.Second
		}
	})
	return d
}

func (h *host) crash(d time.Duration) {
	h.w.locked(func() {
		h.kill()
		h.down = time.Now().Add(d)
	})
}

func (h *host) powerOff(d time.Duration) {
	h.crash(d)
	h.w.locked(func() { clear(h.running) })
}

func (h *host) pause(d time.Duration) {
	h.w.net.stall(h.name, "", d)
	h.w.locked(func() { h.paused = time.Now().Add(d) })
}

func (h *host) supervise(world context.Context) {
	for world.Err() == nil {
		ctx, cancel := context.WithCancel(world)
		h.w.locked(func() { h.kill = cancel })
		client, err := sdk.Dial(sdk.Config{Servers: []string{api}, Dialer: h.w.net.dialer(ctx, h.name, api, h.w.cluster.Dial), ProbeInterval: -1})
		h.w.must(err)
		if h.machine == nil {
			h.runController(ctx, client)
		} else {
			h.runAgent(ctx, client)
		}
		_ = client.Close()
		for h.left(&h.down) > 0 && sleep(world, h.left(&h.down)) {
		}
	}
}

// step is a point at which a fault can strike the process of ctx.
func (h *host) step(ctx context.Context, name string) error {
	if ctx.Err() == nil {
		h.w.reached(h, name)
	}
	for h.left(&h.paused) > 0 && sleep(ctx, h.left(&h.paused)) {
	}
	return ctx.Err()
}

// around has a step before and after an operation.
func (h *host) around(ctx context.Context, name string, do func() error) error {
	if err := h.step(ctx, name); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	return h.step(ctx, name+" done")
}

func (h *host) dial(process context.Context, to string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+to+":1", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUserAgent(h.name),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: time.Second, Multiplier: 1, MaxDelay: time.Second}, MinConnectTimeout: 20 * time.Second}),
		grpc.WithReadBufferSize(0), grpc.WithWriteBufferSize(1024),
		grpc.WithContextDialer(h.w.net.dialer(process, h.name, to, h.w.wires.Dialer(h.name))),
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, request, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return h.around(process, path.Base(method), func() error {
				if h.w.bug == "skip "+path.Base(method) {
					return nil
				}
				return invoke(ctx, method, request, reply, cc, opts...)
			})
		}))
}

// Event implements the controller's event recorder.
func (h *host) Event(obj sdk.Object, _, reason, format string, args ...any) {
	if obj.GetName() == h.w.names[0] {
		h.w.logf(h.name+": "+reason+": "+format, args...)
	}
}

func (h *host) runController(ctx context.Context, client *sdk.Client) {
	caches := controller.NewCaches(controller.CachesConfig{Client: client})
	c := placement.New(placement.Config{Client: client, Caches: caches, Events: h, Logger: slog.New(slog.DiscardHandler),
		Dial: func(node *corev1.Node) (*grpc.ClientConn, error) { return h.dial(ctx, node.Name) }})
	runner, err := controller.NewRunner(controller.RunnerConfig{Controllers: []controller.Controller{c}, Caches: caches, Workers: 1})
	h.w.must(err)
	var wg sync.WaitGroup
	wg.Go(func() { _ = caches.Run(ctx) })
	_ = runner.Run(ctx)
	c.Wait()
	wg.Wait()
}

func (h *host) runAgent(ctx context.Context, client *sdk.Client) {
	var wg sync.WaitGroup
	defer wg.Wait()
	volumes := informer.New[*corev1.PersistentVolume](client, informer.Options{})
	pods := informer.New[*corev1.Pod](client, informer.Options{FieldSelector: "spec.nodeName=" + h.name})
	wg.Go(func() { _ = volumes.Run(ctx) })
	wg.Go(func() { _ = pods.Run(ctx) })
	peers := map[string]volumev1.ReplicaServiceClient{}
	for _, name := range nodeNames() {
		conn, err := h.dial(ctx, name)
		h.w.must(err)
		defer func() { _ = conn.Close() }()
		peers[name] = volumev1.NewReplicaServiceClient(conn)
	}
	cfg := replica.Config{
		Host: h.name, Pods: pods.List, API: steppedAPI{replica.NewAPI(client), h, ctx},
		Volumes: func() []*corev1.PersistentVolume {
			return slices.DeleteFunc(volumes.List(), func(pv *corev1.PersistentVolume) bool { return volumebinding.LocalHost(pv) != h.name })
		},
		Peer: func(name string) (volumev1.ReplicaServiceClient, error) { return peers[name], nil },
		Caller: func(ctx context.Context) string {
			return strings.Fields(metadata.ValueFromIncomingContext(ctx, "user-agent")[0])[0]
		},
	}
	h.machine.Attach(&cfg, func(name string) error { return h.step(ctx, name) })
	if h.w.bug == "no network fence" {
		cfg.Fence = noFence{cfg.Fence}
	}
	node := replica.New(cfg)
	server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.ReadBufferSize(0), grpc.WriteBufferSize(1024))
	volumev1.RegisterReplicaServiceServer(server, node)
	listener, err := h.w.wires.Listen(net.JoinHostPort(h.name, "1"))
	h.w.must(err)
	wg.Go(func() { _ = server.Serve(listener) })
	defer server.Stop()
	volumes.OnChange(func(_, _ *corev1.PersistentVolume) { node.Changed() })
	pods.OnChange(func(_, _ *corev1.Pod) { node.Changed() })
	if volumes.WaitSynced(ctx) != nil || pods.WaitSynced(ctx) != nil {
		return
	}
	wg.Go(func() { _ = node.Run(ctx) })
	for sleep(ctx, h.w.between(300*time.Millisecond, time.Second)) {
		if h.left(&h.paused) <= 0 {
			h.syncPods(ctx, client, node, volumes, pods)
		}
	}
}

// syncPods starts and stops pods as the agent does, from caches that may be stale.
func (h *host) syncPods(ctx context.Context, client *sdk.Client, node *replica.Node, volumes *informer.Informer[*corev1.PersistentVolume], pods *informer.Informer[*corev1.Pod]) {
	if h.left(&h.stuck) > 0 {
		return
	}
	pod, exists := pods.Get(namespace, podName)
	for _, uid := range h.machine.Users(h.w.names[0]) {
		if !exists || pod.UID != types.UID(uid) || pod.DeletionTimestamp != nil {
			h.w.locked(func() { delete(h.running, uid) })
			h.machine.Release(uid)
		}
	}
	if !exists {
		return
	}
	if pod.DeletionTimestamp != nil {
		_ = sdk.Delete[*corev1.Pod](ctx, client, namespace, podName, sdk.DeleteOptions{UID: pod.UID, GracePeriodSeconds: new(int64(0))})
		return
	}
	var epoch int64
	var started bool
	h.w.locked(func() { _, started = h.running[string(pod.UID)] })
	if started {
		return
	}
	for _, name := range h.w.names {
		pv, _ := volumes.Get("", name)
		epoch = localvolume.PlacementOf(pv).Epoch
		if h.machine.Mount(ctx, name, string(pod.UID), func() error { return node.Gate(ctx, pod, pv) }) != nil {
			return
		}
	}
	if h.step(ctx, "start") == nil {
		h.w.start(ctx, h, string(pod.UID), epoch)
	}
}

type steppedAPI struct {
	replica.API
	h       *host
	process context.Context
}

func (a steppedAPI) Volume(ctx context.Context, name string) (pv *corev1.PersistentVolume, err error) {
	if pv, err = a.API.Volume(ctx, name); err != nil {
		return nil, err
	}
	return pv, a.h.step(a.process, "read")
}

func (a steppedAPI) Annotate(ctx context.Context, pv *corev1.PersistentVolume, annotations map[string]string) error {
	return a.h.around(a.process, "annotate", func() error {
		if a.h.w.bug == "disarm without the API" {
			return nil
		}
		return a.API.Annotate(ctx, pv, annotations)
	})
}

type noFence struct{ replica.Fence }

func (noFence) Limit(context.Context, string, time.Time) error { return nil }
