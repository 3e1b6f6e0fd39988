package podresources_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	podresourcesv1 "k8s.io/kubelet/pkg/apis/podresources/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/device/deviceplugin"
	"github.com/musterhq/muster/agent/device/dra"
	"github.com/musterhq/muster/agent/device/podresources"
	"github.com/musterhq/muster/agent/plugin"
)

func newClient(t *testing.T) podresourcesv1.PodResourcesListerClient {
	pods := []*corev1.Pod{
		{Namespace: "ns", Name: "done", Status: corev1.PodStatus{Phase: corev1.PodSucceeded}},
		{Namespace: "ns", Name: "web", Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{{Name: "init"}, {Name: "sidecar", RestartPolicy: new(corev1.ContainerRestartPolicyAlways)}},
			Containers:     []corev1.Container{{Name: "main"}},
		}},
	}
	type devices = map[corev1.ResourceName][]deviceplugin.Device
	server := podresources.Server{
		Pods:        func() []*corev1.Pod { return pods },
		Allocatable: func() devices { return devices{"a.io/gpu": {{ID: "0", NUMANodes: []int64{1}}}} },
		Devices:     func(_ *corev1.Pod, c *corev1.Container) devices { return devices{"a.io/gpu": {{ID: c.Name}}} },
		Claims: func(_ *corev1.Pod, c *corev1.Container) []dra.Claim {
			return map[string][]dra.Claim{"main": {{Namespace: "ns", Name: "x", Devices: []dra.Device{{Driver: "d", Pool: "p", Name: "n", ShareID: new("s"), CDIDevices: []string{"c"}}}}}}[c.Name]
		},
		Logger: slog.New(slog.DiscardHandler),
	}
	socket := filepath.Join(t.TempDir(), "kubelet.sock")
	listener, err := device.Listen(socket)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := plugin.Dial(socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- server.Serve(ctx, listener) }()
	t.Cleanup(func() { conn.Close(); cancel(); <-done })
	return podresourcesv1.NewPodResourcesListerClient(conn)
}

func TestServer(t *testing.T) {
	client := newClient(t)
	check := func(got proto.Message, err error, text string) {
		t.Helper()
		want := got.ProtoReflect().New().Interface()
		if err := prototext.Unmarshal([]byte(text), want); err != nil {
			t.Fatal(err)
		}
		if err != nil || !proto.Equal(got, want) {
			t.Errorf("response = %v, %v; want %v", got, err, want)
		}
	}
	const web = `pod_resources {name: "web" namespace: "ns"
		containers {name: "sidecar" devices {resource_name: "a.io/gpu" device_ids: "sidecar"}}
		containers {name: "main" devices {resource_name: "a.io/gpu" device_ids: "main"}
			dynamic_resources {claim_name: "x" claim_namespace: "ns"
				claim_resources {cdi_devices {name: "c"} driver_name: "d" pool_name: "p" device_name: "n" share_id: "s"}}}}`
	list, err := client.List(t.Context(), &podresourcesv1.ListPodResourcesRequest{})
	check(list, err, web)
	one, err := client.Get(t.Context(), &podresourcesv1.GetPodResourcesRequest{PodNamespace: "ns", PodName: "web"})
	check(one, err, web)
	all, err := client.GetAllocatableResources(t.Context(), &podresourcesv1.AllocatableResourcesRequest{})
	check(all, err, `devices {resource_name: "a.io/gpu" device_ids: "0" topology {nodes {ID: 1}}}`)
	if _, err := client.Get(t.Context(), &podresourcesv1.GetPodResourcesRequest{PodNamespace: "other", PodName: "web"}); err == nil {
		t.Error("Get found a pod in another namespace")
	}
}
