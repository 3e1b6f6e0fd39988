package testcluster

import (
	"context"
	"fmt"
	"runtime"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

// MaxNodes is the limit of simulated nodes, whose addresses are in 192.0.2.0/24 (RFC 5737).
const MaxNodes = 250

const kubelet = "kubelet"

// startNodes registers the simulated nodes. They send no heartbeats, because a test cluster has no node monitor.
func (c *cluster) startNodes(ctx context.Context) error {
	if c.Nodes == 0 {
		return nil
	}
	client, err := c.dial(pki.AdminIdentity(), kubelet, nil)
	if err != nil {
		return err
	}
	addresses := map[string]string{}
	for i := 1; i <= c.Nodes; i++ {
		name, address := fmt.Sprint("node", i), fmt.Sprint("192.0.2.", i)
		addresses[name] = address
		node, err := sdk.Create(ctx, client, newNode(name, address))
		if err == nil { // Admission has added the taint not-ready, and the node controller may be off.
			node.Spec.Taints = nil
			_, err = sdk.Update(ctx, client, node)
		}
		if err == nil && !c.server.NoLocalStorage {
			_, err = sdk.Create(ctx, client, &storagev1.CSIStorageCapacity{
				Namespace: metav1.NamespaceSystem, Name: volumebinding.CapacityName(name),
				StorageClassName: volumebinding.LocalClass, Capacity: node.Status.Capacity.StorageEphemeral(),
				NodeTopology: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: name}},
			})
		}
		if err != nil {
			return fmt.Errorf("register %s: %w", name, err)
		}
	}
	caches := controller.NewCaches(controller.CachesConfig{Client: client, Logger: c.Logger})
	podIPs := &addressPool{cidrs: c.server.Networking.PodCIDRs()}
	controllers := []controller.Controller{&simulator{client: client, caches: caches, nodes: addresses, podIPs: podIPs, completeJobs: c.CompleteJobs}}
	if c.LoadBalancers {
		controllers = append(controllers, newLoadBalancers(client, caches))
	}
	return c.runControllers(ctx, caches, controllers...)
}

func newNode(name, address string) *corev1.Node {
	now := metav1.Now()
	return &corev1.Node{
		Name: name, Labels: map[string]string{
			corev1.LabelHostname: name, corev1.LabelOSStable: "linux", corev1.LabelArchStable: runtime.GOARCH,
		},
		Status: corev1.NodeStatus{
			Capacity: corev1.ResourceList{
				corev1.ResourceCPU: resource.MustParse("64"), corev1.ResourceMemory: resource.MustParse("256Gi"),
				corev1.ResourceEphemeralStorage: resource.MustParse("1Ti"), corev1.ResourcePods: resource.MustParse("250"),
			},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address}, {Type: corev1.NodeHostName, Address: name}},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", LastHeartbeatTime: now, LastTransitionTime: now}},
			NodeInfo: corev1.NodeSystemInfo{
				KubeletVersion: "v" + kubernetesVersion + ".0+simulated", OperatingSystem: "linux", Architecture: runtime.GOARCH,
			},
			DeclaredFeatures: nodefeatures.Declared(),
		},
	}
}
