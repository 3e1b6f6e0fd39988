package dra_test

import (
	"context"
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

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	healthv1 "k8s.io/kubelet/pkg/apis/dra-health/v1"
	drav1 "k8s.io/kubelet/pkg/apis/dra/v1"
	drav1beta1 "k8s.io/kubelet/pkg/apis/dra/v1beta1"

	"github.com/musterhq/muster/agent/device/dra"
	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const gpus = "gpu.example.com"

// rig is a cluster with the running Manager of a node n1.
type rig struct {
	testing.TB
	*dra.Manager
	cluster     *sdktest.Cluster
	client      *sdk.Client
	dir, bootID string
	grace       time.Duration
	stop        func()

	mu      sync.Mutex
	calls   []string
	failure string // of all drivers
	woken   []string
}

func newRig(t testing.TB) *rig {
	dir, err := os.MkdirTemp("", "d") // Short, because it holds Unix sockets.
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{TB: t, cluster: sdktest.New(t), dir: dir, bootID: "1", stop: func() {}}
	r.client = r.cluster.Client(t)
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
	m, err := dra.New(dra.Config{Dir: r.dir + "/state", BootID: r.bootID, NodeName: "n1", Client: r.client, Workers: r, Grace: r.grace, Logger: slog.New(slog.DiscardHandler)})
	r.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = m.Run(ctx) })
	r.Manager, r.stop = m, func() { cancel(); wg.Wait() }
}

func (r *rig) Resync(uid string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.woken = append(r.woken, uid)
}

func (r *rig) ResyncStatuses() { r.Resync("all") }

func (r *rig) wakeUps(uid string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(r.woken), func(other string) bool { return other != uid }))
}

func (r *rig) fail(message string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = message
}

// wantCalls checks the calls to drivers since the last check.
func (r *rig) wantCalls(want ...string) {
	r.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.calls, want) {
		r.Errorf("calls = %q, want %q", r.calls, want)
	}
	r.calls = nil
}

func (r *rig) wantError(err error, want string) {
	r.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		r.Errorf("error = %v, want %q", err, want)
	}
}

// claim creates or replaces a claim that is allocated from the drivers and reserved for the pods.
func (r *rig) claim(name string, drivers []string, pods ...string) *resourcev1.ResourceClaim {
	r.Helper()
	_ = sdk.Delete[*resourcev1.ResourceClaim](r.Context(), r.client, "default", name, sdk.DeleteOptions{})
	claim, err := sdk.Create(r.Context(), r.client, &resourcev1.ResourceClaim{Namespace: "default", Name: name})
	r.check(err)
	claim.Status.Allocation = &resourcev1.AllocationResult{}
	for _, driver := range drivers {
		claim.Status.Allocation.Devices.Results = append(claim.Status.Allocation.Devices.Results, resourcev1.DeviceRequestAllocationResult{Driver: driver, Pool: "pool", Device: "a"})
	}
	for _, uid := range pods {
		claim.Status.ReservedFor = append(claim.Status.ReservedFor, resourcev1.ResourceClaimConsumerReference{UID: types.UID(uid)})
	}
	claim, err = sdk.UpdateStatus(r.Context(), r.client, claim)
	r.check(err)
	return claim
}

// podWith returns a pod whose container uses all the claims.
func podWith(uid string, claims ...string) *corev1.Pod {
	pod := &corev1.Pod{Namespace: "default", Name: uid, UID: types.UID(uid)}
	c := corev1.Container{Name: "main"}
	for _, name := range claims {
		pod.Spec.ResourceClaims = append(pod.Spec.ResourceClaims, corev1.PodResourceClaim{Name: name, ResourceClaimName: &name})
		c.Resources.Claims = append(c.Resources.Claims, corev1.ResourceClaim{Name: name})
	}
	pod.Spec.Containers = []corev1.Container{c}
	return pod
}

// wantDevices checks the CDI devices of the pod's container.
func (r *rig) wantDevices(pod *corev1.Pod, want ...string) {
	r.Helper()
	all, err := r.Edits(r.Context(), pod, &pod.Spec.Containers[0])
	var got []string
	for _, edits := range all {
		got = append(got, edits.CDIDevices...)
	}
	if err != nil || !slices.Equal(got, want) {
		r.Errorf("CDI devices = %q, %v; want %q", got, err, want)
	}
}

// fake is a driver. It prepares a device for each of the requests a and b.
type fake struct {
	drav1.UnimplementedDRAPluginServer
	healthv1.UnimplementedDRAResourceHealthServer
	rig     *rig
	info    plugin.Info
	reports chan *healthv1.DeviceHealth
	stop    func()
}

// driver starts and registers an instance of a driver, which serves v1 unless services are given.
func (r *rig) driver(name, instance string, services ...string) *fake {
	r.Helper()
	if len(services) == 0 {
		services = []string{drav1.DRAPluginService}
	}
	socket := filepath.Join(r.dir, instance)
	f := &fake{rig: r, info: plugin.Info{Name: name, Socket: socket, Endpoint: socket, Versions: services}, reports: make(chan *healthv1.DeviceHealth)}
	os.Remove(socket)
	listener, err := net.Listen("unix", socket)
	r.check(err)
	server := grpc.NewServer()
	if services[0] == drav1.DRAPluginService {
		drav1.RegisterDRAPluginServer(server, f)
	} else {
		drav1beta1.RegisterDRAPluginServer(server, drav1beta1.V1ServerWrapper{DRAPluginServer: f})
	}
	healthv1.RegisterDRAResourceHealthServer(server, f)
	go func() { _ = server.Serve(listener) }()
	f.stop = server.Stop
	r.Cleanup(server.Stop)
	r.check(r.Register(r.Context(), f.info))
	return f
}

func (f *fake) called(verb string, claims []*drav1.Claim) (failure string) {
	call := fmt.Sprint(filepath.Base(f.info.Socket), " ", verb)
	for _, claim := range claims {
		call += " " + claim.Name
	}
	f.rig.mu.Lock()
	defer f.rig.mu.Unlock()
	f.rig.calls = append(f.rig.calls, call)
	return f.rig.failure
}

func (f *fake) NodePrepareResources(_ context.Context, r *drav1.NodePrepareResourcesRequest) (*drav1.NodePrepareResourcesResponse, error) {
	failure, results := f.called("prepares", r.Claims), map[string]*drav1.NodePrepareResourceResponse{}
	for _, claim := range r.Claims {
		result := &drav1.NodePrepareResourceResponse{Error: failure}
		for _, request := range []string{"a", "b"} {
			result.Devices = append(result.Devices, &drav1.Device{
				RequestNames: []string{request}, PoolName: "pool", DeviceName: request, CdiDeviceIds: []string{f.info.Name[:3] + "=" + claim.Name + "-" + request},
			})
		}
		if failure != "skip" {
			results[claim.Uid] = result
		}
	}
	return &drav1.NodePrepareResourcesResponse{Claims: results}, nil
}

func (f *fake) NodeUnprepareResources(_ context.Context, r *drav1.NodeUnprepareResourcesRequest) (*drav1.NodeUnprepareResourcesResponse, error) {
	failure, results := f.called("unprepares", r.Claims), map[string]*drav1.NodeUnprepareResourceResponse{}
	for _, claim := range r.Claims {
		results[claim.Uid] = &drav1.NodeUnprepareResourceResponse{Error: failure}
	}
	return &drav1.NodeUnprepareResourcesResponse{Claims: results}, nil
}

func (f *fake) NodeWatchResources(_ *healthv1.NodeWatchResourcesRequest, stream healthv1.DRAResourceHealth_NodeWatchResourcesServer) error {
	for {
		select {
		case <-stream.Context().Done():
			return nil
		case report := <-f.reports:
			_ = stream.Send(&healthv1.NodeWatchResourcesResponse{Devices: []*healthv1.DeviceHealth{report}})
		}
	}
}
