//go:build e2e

package plugins_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	pluginapi "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// devicePlugin offers /dev/zero and /dev/full as /dev/widget, and prefers one of them.
type devicePlugin struct {
	pluginapi.UnimplementedDevicePluginServer
	preferred string
}

func (devicePlugin) GetDevicePluginOptions(context.Context, *pluginapi.Empty) (*pluginapi.DevicePluginOptions, error) {
	return &pluginapi.DevicePluginOptions{GetPreferredAllocationAvailable: true}, nil
}

func (devicePlugin) ListAndWatch(_ *pluginapi.Empty, stream pluginapi.DevicePlugin_ListAndWatchServer) error {
	err := stream.Send(&pluginapi.ListAndWatchResponse{Devices: []*pluginapi.Device{
		{ID: "zero", Health: pluginapi.Healthy}, {ID: "full", Health: pluginapi.Healthy},
	}})
	<-stream.Context().Done()
	return err
}

func (p devicePlugin) GetPreferredAllocation(context.Context, *pluginapi.PreferredAllocationRequest) (*pluginapi.PreferredAllocationResponse, error) {
	return &pluginapi.PreferredAllocationResponse{ContainerResponses: []*pluginapi.ContainerPreferredAllocationResponse{{DeviceIDs: []string{p.preferred}}}}, nil
}

func (devicePlugin) Allocate(_ context.Context, r *pluginapi.AllocateRequest) (*pluginapi.AllocateResponse, error) {
	id := r.GetContainerRequests()[0].GetDevicesIds()[0]
	return &pluginapi.AllocateResponse{ContainerResponses: []*pluginapi.ContainerAllocateResponse{{
		Envs:    map[string]string{"WIDGET": id},
		Devices: []*pluginapi.DeviceSpec{{HostPath: "/dev/" + id, ContainerPath: "/dev/widget", Permissions: "rw"}},
	}}}, nil
}

// register serves the plugin until the test ends, and registers it with the running agent of node1.
func (p devicePlugin) register(t *testing.T, c *harness.Cluster) {
	t.Helper()
	dir := filepath.Join(c.Dir, "node1", "files", pluginapi.DevicePluginPath)
	conn, err := grpc.NewClient("unix:"+filepath.Join(dir, "kubelet.sock"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	server := grpc.NewServer()
	t.Cleanup(server.Stop)
	pluginapi.RegisterDevicePluginServer(server, p)
	poll.NoError(t, func() error {
		// A starting agent removes the socket.
		socket := filepath.Join(dir, "widget.sock")
		_ = os.Remove(socket)
		listener, err := net.Listen("unix", socket)
		if err != nil {
			return err
		}
		go func() { _ = server.Serve(listener) }()
		conn.ResetConnectBackoff()
		_, err = pluginapi.NewRegistrationClient(conn).Register(t.Context(), &pluginapi.RegisterRequest{
			Version: pluginapi.Version, Endpoint: "widget.sock", ResourceName: "example.com/widget",
		})
		return err
	})
}

func widgetUser(name string) string {
	return `{apiVersion: v1, kind: Pod, metadata: {name: ` + name + `}, spec: {containers: [{name: main, image: busybox,
  command: [sh, -c, 'echo $WIDGET $(stat -c %t:%T /dev/widget); sleep 1000'], resources: {limits: {example.com/widget: 1}}}]}}`
}

func TestPodsKeepTheirDevices(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 1, 1)
	do := func(steps ...harness.Step) {
		t.Helper()
		for _, step := range steps {
			kubectl.Do(t, step)
		}
	}
	first := harness.Step{Args: "logs first", Want: `^zero 1:5\n$`, Poll: true}
	second := harness.Step{Args: "logs second", Want: `^full 1:7\n$`, Poll: true}
	restarts := func(want string) harness.Step {
		return harness.Step{Args: "get pods --no-headers", Want: `^first  1/1  Running  ` + want + ` .*\nsecond  1/1  Running  ` + want + ` `, Poll: true}
	}
	devicePlugin{preferred: "zero"}.register(t, c)
	do(harness.Step{Args: "apply -f -", Stdin: widgetUser("first")}, first)

	t.Log("after an agent restart, the preferred device is still taken")
	c.MustDev(t, "kill", "node1/agent")
	c.MustDev(t, "start", "node1/agent")
	devicePlugin{preferred: "zero"}.register(t, c)
	do(harness.Step{Args: "apply -f -", Stdin: widgetUser("second")}, second, first, restarts("0"))

	t.Log("after a reboot, the pods wait for the plugin and get the same devices")
	c.MustDev(t, "kill", "node1")
	c.MustDev(t, "start", "node1")
	do(harness.Step{Args: "get events --field-selector reason=WaitingForDevices", Want: "pod/first", Poll: true})
	devicePlugin{preferred: "full"}.register(t, c)
	do(restarts("1"), first, second)
}
