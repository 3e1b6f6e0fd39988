package clientgo_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	cloudnode "k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/fake"
	"k8s.io/component-base/metrics/prometheus/controllers"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

// TestCloudTakesANodeIntoService runs the controller of Kubernetes that every cloud's
// controller manager has for its nodes.
func TestCloudTakesANodeIntoService(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{sim.New(t, 1, 1), t}
		client, machine := c.clients(clientHost), c.Nodes[0]
		nodes := client.CoreV1().Nodes()
		machine.Stop()
		if err := nodes.Delete(t.Context(), machine.Name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		machine.Cloud.External = true
		machine.Start()
		c.WaitNodes()
		sim.Create(c.Cluster, sim.Deployment("web", 1))
		time.Sleep(time.Minute)
		if pods, err := c.Pods(t.Context(), "web"); err != nil || len(pods) != 1 || pods[0].Spec.NodeName != "" {
			t.Fatalf("before the cloud has seen the node: %v, %v", pods, err)
		}

		addresses := []corev1.NodeAddress{{Type: corev1.NodeExternalIP, Address: "203.0.113.7"}, {Type: corev1.NodeInternalIP, Address: "10.9.9.9"},
			{Type: corev1.NodeInternalIP, Address: machine.Host}, {Type: corev1.NodeHostName, Address: machine.Name}}
		cloud := &fake.Cloud{Provider: "fake", Addresses: addresses, ProviderID: map[types.NodeName]string{types.NodeName(machine.Name): "fake://i-7"},
			ExtID: map[types.NodeName]string{types.NodeName(machine.Name): "i-7"}, InstanceTypes: map[types.NodeName]string{types.NodeName(machine.Name): "small"},
			FailureDomain: "a", Region: "north"}
		ctx, stop := context.WithCancel(t.Context())
		factory := informers.NewSharedInformerFactory(client, 0)
		controller, err := cloudnode.NewCloudNodeController(factory.Core().V1().Nodes(), client, cloud, time.Minute, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		factory.Start(ctx.Done())
		done := make(chan struct{})
		go func() {
			defer close(done)
			controller.RunWithContext(ctx, controllers.NewControllerManagerMetrics("cloud"))
		}()
		c.Settled(time.Minute)
		stop()
		<-done
		factory.Shutdown()
		machine.Stop()
		machine.Start() // The agent leaves what the cloud has written.
		time.Sleep(5 * time.Minute)
		c.Eventually(time.Minute, func(ctx context.Context) error {
			n, err := sdk.Get[*corev1.Node](ctx, c.Client, "", machine.Name)
			if err != nil {
				return err
			}
			if n.Spec.ProviderID != "fake://i-7" || n.Labels[corev1.LabelTopologyZone] != "a" || len(n.Spec.Taints) > 0 ||
				len(n.Status.Addresses) != 3 || !slices.Contains(n.Status.Addresses, addresses[0]) || !slices.Contains(n.Status.Addresses, addresses[2]) {
				return fmt.Errorf("the node has labels %v, %+v and %v", n.Labels, n.Spec, n.Status.Addresses)
			}
			return nil
		})
	})
}
