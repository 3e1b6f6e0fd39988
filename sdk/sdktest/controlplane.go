package sdktest

import (
	"bufio"
	"cmp"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
)

// ControlPlane gives an administrator's access to a real control plane.
type ControlPlane struct {
	// Kubeconfig is the path of the kubeconfig file.
	Kubeconfig string
	// Config is for client-go and controller-runtime. It has no rate limit.
	Config *rest.Config
	// Client uses the gRPC API.
	Client *sdk.Client
}

// StartControlPlane runs `muster test-cluster run` with the flags, such as "--controllers=all", until the test ends or
// its process is killed. The binary is $MUSTER_BINARY, or else muster in $PATH.
func StartControlPlane(t testing.TB, flags ...string) *ControlPlane {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("start a control plane: %v", err)
		}
	}
	binary, err := exec.LookPath(cmp.Or(os.Getenv("MUSTER_BINARY"), "muster"))
	if err != nil {
		t.Fatalf("start a control plane: %v: install muster, or set MUSTER_BINARY to its path", err)
	}
	command := exec.Command(binary, append([]string{"test-cluster", "run", "--parent", strconv.Itoa(os.Getpid())}, flags...)...)
	command.Stderr = t.Output()
	out, err := command.StdoutPipe()
	check(err)
	check(command.Start())
	t.Cleanup(func() {
		_ = command.Process.Signal(os.Interrupt) // Wait reports an earlier exit.
		if err := command.Wait(); err != nil {
			t.Errorf("%s: %v", command, err)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal("the control plane exited before it was ready")
	}
	p := &ControlPlane{Kubeconfig: strings.TrimSuffix(line, "\n")}
	p.Config, err = clientcmd.BuildConfigFromFlags("", p.Kubeconfig)
	check(err)
	p.Config.QPS = -1
	config, err := kubeconfig.Load(p.Kubeconfig)
	check(err)
	p.Client, err = sdk.Dial(config)
	check(err)
	t.Cleanup(func() { p.Client.Close() })
	return p
}
