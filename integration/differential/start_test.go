//go:build long

package differential_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/bench/controlplane"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// featureGates turns on what Kubernetes 1.37 has on by default and 1.34 already has.
// ContainerStopSignals is off in 1.37 too, but Muster implements it.
const featureGates = "--feature-gates=ContainerRestartRules=true,DeploymentReplicaSetTerminatingReplicas=true,DRAExtendedResource=true," +
	"EnvFiles=true,HostnameOverride=true,HPAConfigurableTolerance=true,HPAScaleToZero=true,ImageVolume=true,MaxUnavailableStatefulSet=true," +
	"MutableCSINodeAllocatableCount=true,PodTopologyLabelsAdmission=true,RelaxedServiceNameValidation=true,ResourceHealthStatus=true," +
	"StrictIPCIDRValidation=true,DRAConsumableCapacity=true,DRADeviceBindingConditions=true,DRADeviceTaints=true,DRAPartitionableDevices=true," +
	"ContainerStopSignals=true"

func startKubernetes(t *testing.T) *cluster {
	plane := newControlPlane(t)
	must(t, plane.StartKubernetes(t.Context(), false, featureGates))
	return connect(t, plane.Kubeconfig)
}

func startMuster(t *testing.T) *cluster {
	plane := newControlPlane(t)
	must(t, plane.StartMuster(t.Context(), harness.Muster()))
	c := connect(t, plane.Kubeconfig)
	c.await(t, "/apis/storage.k8s.io/v1/storageclasses/local")
	c.await(t, "/apis/networking.k8s.io/v1/ingressclasses/muster")
	return c
}

// newControlPlane returns a control plane that stops when the test ends. Its logs are in build/test.
func newControlPlane(t *testing.T) *controlplane.ControlPlane {
	logs := filepath.Join(harness.Root(), "build", "test")
	must(t, os.MkdirAll(logs, 0o755))
	plane := &controlplane.ControlPlane{Dir: t.TempDir(), LogPrefix: filepath.Join(logs, "differential-"), PodCIDR: "10.244.0.0/16"}
	t.Cleanup(plane.Stop)
	return plane
}

// connect waits until the server of a kubeconfig is ready.
func connect(t *testing.T, kubeconfig string) *cluster {
	c := &cluster{}
	poll.NoError(t, func() error {
		config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
		if err == nil {
			c.host = config.Host
			c.client, err = rest.HTTPClientFor(config)
		}
		return err
	})
	c.await(t, "/readyz")
	return c
}

func (c *cluster) await(t *testing.T, path string) {
	t.Helper()
	poll.NoError(t, func() error {
		if r := c.get(path); r.code != http.StatusOK {
			return fmt.Errorf("GET %s%s: %s; the logs are in build/test", c.host, path, r)
		}
		return nil
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
