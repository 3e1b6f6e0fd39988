package exposure

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/published"
)

// publishedOnSecondNode returns a service that runs on n2, and has the addresses of n1 and n2.
func publishedOnSecondNode() Exposure {
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n2"}, Status: corev1.PodStatus{HostIP: "192.0.2.2"}}
	pod.Labels = map[string]string{"project": "shop"}
	pod.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
	service := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: pod.Labels}}
	service.Annotations = map[string]string{dockercompat.Published: "true"}
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "192.0.2.2"}}
	service.Labels = pod.Labels
	return Of(watched.SnapshotOf(service, pod), pod.Labels, nil)
}

func TestPrintedAddressIsOnThePodsNode(t *testing.T) {
	service := publishedOnSecondNode().services[0]
	service.Spec.Ports = []corev1.ServicePort{{Port: 80}}
	pod := &corev1.Pod{Labels: service.Spec.Selector}
	for nodeIP, want := range map[string]string{"192.0.2.2": "192.0.2.2", "192.0.2.3": "192.0.2.1"} {
		if got := published.Ports([]*corev1.Service{service}, pod, nodeIP)[0].URL; got != want {
			t.Errorf("on node %s: got %s, want %s", nodeIP, got, want)
		}
	}
}

func TestExposure(t *testing.T) {
	for want, change := range map[string]func(*Exposure){
		"":                       func(e *Exposure) { lbpool.SetOwner(&e.services[0].Status, "n2") },
		"another node announces": func(e *Exposure) { lbpool.SetOwner(&e.services[0].Status, "n1") },
		"mode: host":             func(*Exposure) {},
		"runs on 2 nodes": func(e *Exposure) {
			e.pods = append(e.pods, e.pods[0].DeepCopy())
			e.pods[1].Spec.NodeName = "n1"
		},
		"different nodes": func(e *Exposure) {
			e.pods = append(e.pods, &corev1.Pod{Spec: corev1.PodSpec{NodeName: "n1", HostNetwork: true}})
		},
	} {
		e := publishedOnSecondNode()
		change(&e)
		got := strings.Join(slices.Concat(e.Warnings(), e.Notes()), "\n")
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestGainsNodeAddresses(t *testing.T) {
	service := publishedOnSecondNode().services[0]
	old := service.DeepCopy()
	old.Annotations = nil
	before := watched.SnapshotOf(old)
	if GainsNodeAddresses(service, watched.Snapshot{}) || GainsNodeAddresses(service, before) {
		t.Error("got a warning for a Service that is new, or has the nodes' addresses")
	}
	lbpool.SetOwner(&old.Status, "n1")
	if !GainsNodeAddresses(service, before) {
		t.Error("got no warning for a Service with a pool address")
	}
	old.Annotations = service.Annotations
	if GainsNodeAddresses(service, before) {
		t.Error("got a second warning")
	}
}
