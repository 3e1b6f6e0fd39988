package deviceplugin_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	pluginapi "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/device/deviceplugin"
	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const gpu = "example.com/gpu"

// rig is a node with a running Manager.
type rig struct {
	testing.TB
	*deviceplugin.Manager
	dir, bootID string
	grace       time.Duration
	stop        func()

	mu   sync.Mutex
	pods []*corev1.Pod
	log  []string // of calls to plugins and workers
}

func newRig(t testing.TB) *rig {
	dir, err := os.MkdirTemp("", "d") // Short, because it holds Unix sockets.
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{TB: t, dir: dir, bootID: "1", stop: func() {}}
	t.Cleanup(func() { r.stop(); os.RemoveAll(dir) })
	r.restart()
	return r
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) restart() {
	r.stop()
	m, err := deviceplugin.New(deviceplugin.Config{
		Dir: r.dir + "/state", BootID: r.bootID, Pods: r.assigned, Workers: r, Changed: func() {}, Grace: r.grace, Logger: slog.New(slog.DiscardHandler),
	})
	r.check(err)
	listener, err := device.Listen(r.dir + "/kubelet.sock")
	r.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = m.Run(ctx) })
	wg.Go(func() { _ = m.Serve(ctx, listener) })
	r.Manager, r.stop = m, func() { cancel(); wg.Wait() }
}

func (r *rig) record(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log = append(r.log, fmt.Sprintf(format, args...))
}

// calls returns the log's entries with a prefix.
func (r *rig) calls(prefix string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.log), func(call string) bool { return !strings.HasPrefix(call, prefix) })
}

func (r *rig) Resync(uid string) { r.record("Resync %s", uid) }
func (r *rig) ResyncStatuses()   { r.record("ResyncAll") }

func (r *rig) assigned() []*corev1.Pod {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.pods)
}

func (r *rig) assign(pods ...*corev1.Pod) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pods = pods
}

func container(name string, resourceName corev1.ResourceName, n int64) corev1.Container {
	return corev1.Container{Name: name, Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{resourceName: *resource.NewQuantity(n, resource.DecimalSI)}}}
}

// pod assigns a pod that requests GPUs.
func (r *rig) pod(uid string, n int64) *corev1.Pod {
	pod := &corev1.Pod{UID: types.UID(uid), Spec: corev1.PodSpec{Containers: []corev1.Container{container("main", gpu, n)}}}
	r.assign(append(r.assigned(), pod)...)
	return pod
}

// prepare checks the result of Prepare: the IDs of the first container's devices, or the start of an error.
func (r *rig) prepare(pod *corev1.Pod, want string) {
	r.Helper()
	var got string
	if e, ok := errors.AsType[*device.Error](r.Prepare(r.Context(), pod)); ok {
		got = fmt.Sprintf("%s final=%t: %s", e.Reason, e.Final, e.Message)
	} else if edits, err := r.Edits(r.Context(), pod, &pod.Spec.Containers[0]); err != nil {
		got = err.Error()
	} else if len(edits) > 0 {
		got = edits[0].Env["IDS"]
	}
	if got != want && (len(want) < 10 || !strings.HasPrefix(got, want)) {
		r.Errorf("pod %s got %q, want %q", pod.UID, got, want)
	}
}

// waitCounts waits for "CAPACITY/ALLOCATABLE", or "" if the resource is not reported.
func (r *rig) waitCounts(name corev1.ResourceName, want string) {
	r.Helper()
	poll.NoError(r, func() error {
		capacity, allocatable := r.Counts()
		got, healthy := "", allocatable[name]
		if all, ok := capacity[name]; ok {
			got = all.String() + "/" + healthy.String()
		}
		if got != want {
			return fmt.Errorf("%s has %q, want %q", name, got, want)
		}
		return nil
	})
}

func (r *rig) register(request *pluginapi.RegisterRequest) error {
	conn, err := plugin.Dial(r.dir + "/kubelet.sock")
	r.check(err)
	defer conn.Close()
	_, err = pluginapi.NewRegistrationClient(conn).Register(r.Context(), request)
	return err
}

// fake is a device plugin.
type fake struct {
	pluginapi.UnimplementedDevicePluginServer
	rig              *rig
	socket, resource string
	options          *pluginapi.DevicePluginOptions
	preferred        []string
	suffix           string // of each device's ID
	onAllocate       func(ctx context.Context) error
	lists            chan string
	stop             func()
}

// plugin starts and registers a plugin. devices has a letter for each device, in upper case if it is unhealthy.
func (r *rig) plugin(devices string, options ...func(*fake)) *fake {
	r.Helper()
	f := &fake{rig: r, socket: "gpu.sock", resource: gpu, options: &pluginapi.DevicePluginOptions{}, lists: make(chan string, 1)}
	for _, option := range options {
		option(f)
	}
	listener, err := net.Listen("unix", filepath.Join(r.dir, f.socket))
	r.check(err)
	server := grpc.NewServer()
	pluginapi.RegisterDevicePluginServer(server, f)
	go func() { _ = server.Serve(listener) }()
	f.stop = server.Stop
	r.Cleanup(server.Stop)
	r.check(r.register(&pluginapi.RegisterRequest{Version: pluginapi.Version, Endpoint: f.socket, ResourceName: f.resource}))
	f.list(devices)
	return f
}

func (f *fake) list(devices string) {
	f.rig.Helper()
	f.lists <- devices
	all, healthy := 0, 0
	for _, id := range devices {
		all++
		if !unicode.IsUpper(id) {
			healthy++
		}
	}
	f.rig.waitCounts(corev1.ResourceName(f.resource), fmt.Sprintf("%d/%d", all, healthy))
}

func (f *fake) GetDevicePluginOptions(context.Context, *pluginapi.Empty) (*pluginapi.DevicePluginOptions, error) {
	return f.options, nil
}

func (f *fake) ListAndWatch(_ *pluginapi.Empty, stream pluginapi.DevicePlugin_ListAndWatchServer) error {
	for {
		select {
		case <-stream.Context().Done():
			return nil
		case list := <-f.lists:
			response := &pluginapi.ListAndWatchResponse{}
			for id := range strings.SplitSeq(list, "") {
				d := &pluginapi.Device{ID: strings.ToLower(id), Health: pluginapi.Unhealthy, Topology: &pluginapi.TopologyInfo{Nodes: []*pluginapi.NUMANode{{ID: 1}}}}
				if d.ID == id {
					d.Health = pluginapi.Healthy
				}
				d.ID += f.suffix
				response.Devices = append(response.Devices, d)
			}
			_ = stream.Send(response)
		}
	}
}

func (f *fake) GetPreferredAllocation(_ context.Context, r *pluginapi.PreferredAllocationRequest) (*pluginapi.PreferredAllocationResponse, error) {
	c := r.ContainerRequests[0]
	f.rig.record("Prefer %d of %v with %v", c.AllocationSize, c.AvailableDeviceIDs, c.MustIncludeDeviceIDs)
	return &pluginapi.PreferredAllocationResponse{ContainerResponses: []*pluginapi.ContainerPreferredAllocationResponse{{DeviceIDs: f.preferred}}}, nil
}

func (f *fake) Allocate(ctx context.Context, r *pluginapi.AllocateRequest) (*pluginapi.AllocateResponse, error) {
	ids := strings.Join(r.ContainerRequests[0].DevicesIds, "")
	f.rig.record("Allocate %s", ids)
	if f.onAllocate != nil {
		if err := f.onAllocate(ctx); err != nil {
			return nil, err
		}
	}
	return &pluginapi.AllocateResponse{ContainerResponses: []*pluginapi.ContainerAllocateResponse{{
		Envs: map[string]string{"IDS": ids}, Annotations: map[string]string{"k": "v"},
		Mounts:     []*pluginapi.Mount{{HostPath: "/host", ContainerPath: "/lib", ReadOnly: true}},
		Devices:    []*pluginapi.DeviceSpec{{HostPath: "/dev/" + ids, ContainerPath: "/dev/gpu", Permissions: "rw"}},
		CdiDevices: []*pluginapi.CDIDevice{{Name: gpu + "=" + ids}},
	}}}, nil
}

func (f *fake) PreStartContainer(_ context.Context, r *pluginapi.PreStartContainerRequest) (*pluginapi.PreStartContainerResponse, error) {
	f.rig.record("PreStart %v", r.DevicesIds)
	return &pluginapi.PreStartContainerResponse{}, nil
}
