package cri_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	corev1 "k8s.io/api/core/v1"
	criv1 "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/musterhq/muster/agent/cri"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/internal/testing/poll"
)

// node has the pods a and b. Each has the running container "main"; a also has the exited container "init".
type node struct{ *fake.Runtime }

func (n node) Find(prefix string) []string {
	return slices.DeleteFunc([]string{"a", "b"}, func(uid string) bool {
		return !strings.HasPrefix(prefix, uid) && !strings.HasPrefix("sandbox-"+uid, prefix)
	})
}

func (node) Spec(context.Context, string) (*specs.Spec, error) {
	return &specs.Spec{Root: &specs.Root{}, Process: &specs.Process{Env: []string{"A=b"}}, Linux: &specs.Linux{Resources: &specs.LinuxResources{}}}, nil
}

// Watch floods the client.
func (node) Watch(ctx context.Context, yield func(string, runtime.Change)) error {
	for ctx.Err() == nil {
		yield("a-main-0", runtime.ContainerStarted)
	}
	return ctx.Err()
}

func (n node) ImageDetails(ctx context.Context) ([]runtime.Image, error) { return n.Images(ctx) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func config(t *testing.T) cri.Config {
	n := node{fake.New("app")}
	img := must(n.Pull(t.Context(), "app", nil))
	_ = n.AddDigestName(t.Context(), img)
	for _, uid := range []string{"a", "b"} {
		must(n.EnsureSandbox(t.Context(), runtime.SandboxConfig{PodUID: uid, Namespace: "default", Name: "pod-" + uid}))
		must(n.CreateAndStart(t.Context(), uid, runtime.ContainerConfig{Name: "main", Image: img}))
	}
	must(n.CreateAndStart(t.Context(), "a", runtime.ContainerConfig{Name: "init", Image: img, Command: []string{"missing"}}))
	n.Use("b", "main", 4096)
	// Both names resolve to pod a, as if b had been replaced.
	api := &corev1.Pod{
		UID: "a", Labels: map[string]string{"app": "web", "io.kubernetes.pod.namespace": "kube-system"},
		Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.244.0.2"}}},
	}
	return cri.Config{
		Socket: filepath.Join(t.TempDir(), "s"), Runtime: n, Logger: slog.New(slog.DiscardHandler), NetworkReady: func() bool { return true },
		Pod: func(_, _ string) (*corev1.Pod, bool) { return api, true },
	}
}

func serve(t *testing.T, cfg cri.Config) *grpc.ClientConn {
	done := make(chan error, 1)
	go func() { done <- cri.Serve(t.Context(), cfg) }()
	poll.True(t, "the server listens", func() bool {
		conn, err := net.Dial("unix", cfg.Socket)
		return err == nil && conn.Close() == nil
	})
	conn := must(grpc.NewClient("unix://"+cfg.Socket, grpc.WithTransportCredentials(insecure.NewCredentials())))
	t.Cleanup(func() {
		conn.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return conn
}

func TestOnlyReadsAreServed(t *testing.T) {
	conn := serve(t, config(t))
	for _, service := range []grpc.ServiceDesc{criv1.RuntimeService_ServiceDesc, criv1.ImageService_ServiceDesc} {
		for _, m := range service.Methods {
			reads := slices.ContainsFunc([]string{"List", "Status", "Stats", "Info", "Version"}, func(word string) bool { return strings.Contains(m.MethodName, word) })
			err := conn.Invoke(t.Context(), "/"+service.ServiceName+"/"+m.MethodName, &emptypb.Empty{}, &emptypb.Empty{})
			if code := status.Code(err); (code == codes.PermissionDenied) == (reads || m.MethodName == "RuntimeConfig") || code == codes.Unknown {
				t.Errorf("%s: %v", m.MethodName, err)
			}
		}
	}
}

func TestContainerFilters(t *testing.T) {
	client := criv1.NewRuntimeServiceClient(serve(t, config(t)))
	for want, filter := range map[string]*criv1.ContainerFilter{
		"a-init-0 a-main-0 b-main-0": nil,
		"a-main-0":                   {Id: "a-m"},
		"a-init-0 a-main-0":          {PodSandboxId: "sandbox-a"},
		"a-init-0":                   {State: &criv1.ContainerStateValue{State: criv1.ContainerState_CONTAINER_EXITED}},
		"b-main-0":                   {LabelSelector: map[string]string{"io.kubernetes.pod.name": "pod-b"}},
		"":                           {Id: "a-main-0", PodSandboxId: "sandbox-b"},
	} {
		var ids []string
		for _, c := range must(client.ListContainers(t.Context(), &criv1.ListContainersRequest{Filter: filter})).Containers {
			ids = append(ids, c.Id)
		}
		slices.Sort(ids)
		if strings.Join(ids, " ") != want {
			t.Errorf("%v: got %v, want %s", filter, ids, want)
		}
	}
	for id, want := range map[string]codes.Code{"a-m": codes.OK, "a-": codes.InvalidArgument, "c": codes.NotFound} {
		if _, err := client.ContainerStatus(t.Context(), &criv1.ContainerStatusRequest{ContainerId: id, Verbose: true}); status.Code(err) != want {
			t.Errorf("status of %s: %v, want %v", id, err, want)
		}
	}
}

func TestSandboxesStatsAndImages(t *testing.T) {
	conn := serve(t, config(t))
	client := criv1.NewRuntimeServiceClient(conn)
	pods := must(client.ListPodSandbox(t.Context(), &criv1.ListPodSandboxRequest{Filter: &criv1.PodSandboxFilter{LabelSelector: map[string]string{"app": "web"}}})).Items
	if len(pods) != 1 || pods[0].Labels["io.kubernetes.pod.namespace"] != "default" {
		t.Errorf("pods: %v", pods)
	}
	if got := must(client.PodSandboxStatus(t.Context(), &criv1.PodSandboxStatusRequest{PodSandboxId: "sandbox-a"})).Status; got.Network.Ip != "10.244.0.2" {
		t.Errorf("status: %v", got)
	}
	used := map[string]uint64{}
	for _, s := range must(client.ListContainerStats(t.Context(), &criv1.ListContainerStatsRequest{})).Stats {
		used[s.Attributes.Id] = s.Memory.WorkingSetBytes.Value
	}
	if got := fmt.Sprint(used); got != "map[a-main-0:0 b-main-0:4096]" {
		t.Errorf("stats: %s", got)
	}
	find := func(name string) *criv1.Image {
		return must(criv1.NewImageServiceClient(conn).ImageStatus(t.Context(), &criv1.ImageStatusRequest{Image: &criv1.ImageSpec{Image: name}})).Image
	}
	img := find("app")
	if len(img.GetRepoTags()) != 1 || len(img.RepoDigests) != 1 || find(img.Id[7:19]) == nil || find(img.RepoDigests[0]) == nil || find("other") != nil {
		t.Errorf("image: %v", img)
	}
}

func TestSlowEventClientIsDisconnected(t *testing.T) {
	events := must(criv1.NewRuntimeServiceClient(serve(t, config(t))).GetContainerEvents(t.Context(), &criv1.GetEventsRequest{}))
	var err error
	for err == nil {
		_, err = events.Recv()
	}
	if status.Code(err) != codes.ResourceExhausted {
		t.Error(err)
	}
}

func TestSocket(t *testing.T) {
	cfg := config(t)
	stale := must(net.ListenUnix("unix", &net.UnixAddr{Name: cfg.Socket}))
	stale.SetUnlinkOnClose(false)
	stale.Close()
	serve(t, cfg)
	if err := cri.Serve(t.Context(), cfg); err == nil || cri.Remove(cfg.Socket) != nil {
		t.Errorf("a second server: %v", err)
	}
	if mode := must(os.Stat(cfg.Socket)).Mode().Perm(); mode != 0o600 {
		t.Errorf("the socket has mode %v", mode)
	}
}
