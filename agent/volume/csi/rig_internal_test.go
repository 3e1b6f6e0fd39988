package csi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/kubeletdir"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

// rig is a node with a fake cluster and in-memory drivers, in virtual time.
type rig struct {
	*Manager
	t      *testing.T
	dir    string
	server *sdktest.Cluster
	client *sdk.Client
	stop   func()

	fakes  sync.Map // by endpoint
	record sync.Mutex
	events []string
	woken  []string
}

func inRig(t *testing.T, test func(*testing.T, *rig)) {
	t.Helper()
	randtest.Bubble(t, func(t *testing.T) {
		r := &rig{t: t, dir: t.TempDir(), server: sdktest.New(t, "server")}
		r.client = r.server.Client(t)
		r.create(&corev1.Node{Name: "node"})
		r.boot()
		defer func() { r.stop() }()
		test(t, r)
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// boot starts an agent, to which no driver has registered yet.
func (r *rig) boot() {
	nodes := informer.New[*corev1.Node](r.client, informer.Options{})
	m := must(New(Config{
		NodeName: "node", Dir: r.dir + "/csi", Pods: kubeletdir.Pods{Dir: r.dir + "/kubelet/pods", Owner: r.dir},
		Client: r.client, Nodes: nodes, Events: r, Logger: slog.New(slog.DiscardHandler),
		Wake: func(uid string) {
			r.record.Lock()
			defer r.record.Unlock()
			r.woken = append(r.woken, uid)
		},
	}))
	m.dial = func(endpoint string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
		f, _ := r.fakes.Load(endpoint)
		return grpc.NewClient("passthrough:///fake", append(options, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return f.(*fake).listener.DialContext(ctx) }))...)
	}
	m.requestToken = func(_ context.Context, _ *sdk.Client, _, account string, request *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
		request.Status.Token = fmt.Sprint("token-", account, "-", request.Spec.BoundObjectRef.UID, request.Spec.Audiences)
		return request, nil
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = nodes.Run(ctx) })
	wg.Go(func() { m.Run(ctx) })
	r.Manager, r.stop = m, func() { cancel(); wg.Wait() }
	synctest.Wait()
}

func (r *rig) Event(obj sdk.Object, _, reason, format string, args ...any) {
	r.record.Lock()
	defer r.record.Unlock()
	r.events = append(r.events, obj.GetName()+" "+reason+": "+fmt.Sprintf(format, args...))
}

func (r *rig) wantEvent(prefix, part string) {
	r.t.Helper()
	r.record.Lock()
	defer r.record.Unlock()
	if !slices.ContainsFunc(r.events, func(e string) bool { return strings.HasPrefix(e, prefix) && strings.Contains(e, part) }) {
		r.t.Errorf("no event %q with %q in %q", prefix, part, r.events)
	}
}

func (r *rig) create(objects ...sdk.AnyObject) {
	for _, obj := range objects {
		if _, err := r.client.Transact(r.t.Context(), sdk.CreateOp(obj)); err != nil {
			r.t.Fatal(err)
		}
	}
	synctest.Wait()
}

func get[T sdk.AnyObject](r *rig, namespace, name string) T {
	synctest.Wait()
	return must(sdk.Get[T](r.t.Context(), r.client, namespace, name))
}

func patch[T sdk.AnyObject](r *rig, namespace, name, subresource, text string) {
	must(sdk.Patch[T](r.t.Context(), r.client, namespace, name, subresource, types.MergePatchType, []byte(text)))
	synctest.Wait()
}

// mount is what a pod's worker does.
func (r *rig) mount(pod *corev1.Pod, spec Spec) (string, error) {
	defer synctest.Wait()
	path, err := r.Mount(pod, "data", spec)
	if pending, ok := errors.AsType[*driver.Pending](err); ok {
		return pending.Wait(r.t.Context())
	}
	return path, err
}

func (r *rig) release(uid string) {
	r.t.Helper()
	if err := r.Release(r.t.Context(), uid); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

// wantNoRecords also checks that no volume has left a directory behind.
func (r *rig) wantNoRecords() {
	r.t.Helper()
	for _, pattern := range []string{"csi/*", "kubelet/pods/*/volumes/*/*", "kubelet/" + pluginDir + "/*/*/*"} {
		if left := must(filepath.Glob(filepath.Join(r.dir, pattern))); len(left) > 0 {
			r.t.Errorf("left behind: %q", left)
		}
	}
}

func podNamed(name string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: name, UID: types.UID(name),
		Spec: corev1.PodSpec{ServiceAccountName: "account"},
	}
}

func disk(driverName string) Spec {
	return Spec{
		Source: corev1.CSIPersistentVolumeSource{Driver: driverName, VolumeHandle: "handle", FSType: "ext4"},
		Name:   "pv", Claim: "claim", Modes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
	}
}

type rpcType = csipb.NodeServiceCapability_RPC_Type

// fake is a driver that records its calls.
type fake struct {
	plugin.Info
	listener *bufconn.Listener
	can      []rpcType

	mu       sync.Mutex
	info     *csipb.NodeGetInfoResponse
	calls    []string
	requests map[string]any // the last of each method
	hooks    map[string]func(context.Context) error
}

// newFake starts a driver that stages, without registering it.
func (r *rig) newFake(name, socket string, can ...rpcType) *fake {
	f := &fake{
		Name: name, Socket: socket, Endpoint: socket, Versions: []string{"1.0.0"},
		listener: bufconn.Listen(1 << 16), can: append(can, csipb.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME),
		info: &csipb.NodeGetInfoResponse{NodeId: "id"}, requests: map[string]any{}, hooks: map[string]func(context.Context) error{},
	}
	server := grpc.NewServer(grpc.UnaryInterceptor(f.serve))
	csipb.RegisterNodeServer(server, csipb.UnimplementedNodeServer{})
	go func() { _ = server.Serve(f.listener) }()
	r.t.Cleanup(server.Stop)
	r.fakes.Store(socket, f)
	return f
}

func (r *rig) register(f *fake) *fake {
	r.t.Helper()
	if err := r.Register(r.t.Context(), f.Info); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
	return f
}

// installDriver creates a CSIDriver and registers its driver. Attachment is off unless spec requires it.
func (r *rig) installDriver(name string, spec storagev1.CSIDriverSpec, can ...rpcType) *fake {
	if spec.AttachRequired == nil {
		spec.AttachRequired = new(false)
	}
	r.create(&storagev1.CSIDriver{Name: name, Spec: spec})
	return r.register(r.newFake(name, name, can...))
}

func (f *fake) serve(ctx context.Context, request any, call *grpc.UnaryServerInfo, _ grpc.UnaryHandler) (any, error) {
	method := strings.TrimSuffix(strings.TrimPrefix(path.Base(call.FullMethod), "Node"), "Volume")
	f.mu.Lock()
	if !strings.HasPrefix(method, "Get") {
		f.calls = append(f.calls, method)
	}
	f.requests[method] = request
	hook, info := f.hooks[method], f.info
	f.mu.Unlock()
	if hook != nil {
		if err := hook(ctx); err != nil {
			return nil, err
		}
	}
	switch method {
	case "GetInfo":
		return info, nil
	case "GetCapabilities":
		response := &csipb.NodeGetCapabilitiesResponse{}
		for _, t := range f.can {
			response.Capabilities = append(response.Capabilities, &csipb.NodeServiceCapability{
				Type: &csipb.NodeServiceCapability_Rpc{Rpc: &csipb.NodeServiceCapability_RPC{Type: t}},
			})
		}
		return response, nil
	case "GetVolumeStats":
		return &csipb.NodeGetVolumeStatsResponse{Usage: []*csipb.VolumeUsage{
			{Unit: csipb.VolumeUsage_BYTES, Total: 10, Used: 3, Available: -1}, {Unit: csipb.VolumeUsage_INODES, Total: 5},
		}}, nil
	}
	return &csipb.NodeStageVolumeResponse{}, nil // An empty message is valid as any response.
}

func (f *fake) on(method string, hook func(context.Context) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hooks[method] = hook
}

func (f *fake) fail(method string, err error) {
	f.on(method, func(context.Context) error { return err })
}

func (f *fake) setInfo(info *csipb.NodeGetInfoResponse) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.info = info
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func last[T any](f *fake, method string) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	request, _ := f.requests[method].(T)
	return request
}

// wantCalls compares the calls since its last use. Retries count once.
func (f *fake) wantCalls(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := strings.Join(slices.Compact(f.calls), " "); got != want {
		t.Errorf("the driver received %q, want %q", got, want)
	}
	f.calls = nil
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("the error is %v, want %q", err, part)
	}
}
