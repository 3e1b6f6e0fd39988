package proxy_test

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// named is a Service with dockercompat.SourceAddress, and its slice.
type named struct {
	service *corev1.Service
	slice   *discoveryv1.EndpointSlice
}

func newNamed(namespace, name, clusterIP string, endpoints ...endpoint) named {
	n := named{service(nil), slice(endpoints...)}
	n.service.ObjectMeta = metav1.ObjectMeta{Namespace: namespace, Name: name, Annotations: map[string]string{dockercompat.SourceAddress: "true"}}
	n.service.Spec.ClusterIP = clusterIP
	n.service.Spec.Selector = map[string]string{"app": name}
	n.slice.Namespace = namespace
	n.slice.Labels = map[string]string{discoveryv1.LabelServiceName: name, discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"}
	return n
}

func TestSourceAddresses(t *testing.T) {
	const app, front = "{10.244.1.2 10.96.0.2 true}", "{10.244.2.2 10.96.0.3 false}"
	for name, test := range map[string]struct {
		change func(app, front named) (more []named)
		want   string
	}{
		"two nodes": {func(_, _ named) []named { return nil }, app + " " + front},
		"unready and terminating": {func(_, front named) []named {
			front.slice.Endpoints = slice(endpoint{ip: "10.244.3.2"}, endpoint{ip: "10.244.2.2", terminating: true}).Endpoints
			return nil
		}, app + " " + front + " {10.244.3.2 10.96.0.3 false}"},
		"no local pod":       {func(app, _ named) []named { app.slice.Endpoints[0].NodeName = new("b"); return nil }, ""},
		"no annotation":      {func(_, front named) []named { front.service.Annotations = nil; return nil }, app},
		"no selector":        {func(_, front named) []named { front.service.Spec.Selector = nil; return nil }, app},
		"the host's network": {func(_, front named) []named { front.slice.Endpoints[0].Addresses[0] = "192.168.1.2"; return nil }, app},
		"mirrored Endpoints of another namespace": {func(_, _ named) []named {
			other := newNamed("other", "a", "10.96.0.9", ready("10.244.2.2", "b"), ready("10.244.2.9", "b"))
			other.slice.Labels[discoveryv1.LabelManagedBy] = "endpointslicemirroring-controller.k8s.io"
			return []named{other}
		}, app + " " + front},
		"an address that has passed to another namespace": {func(_, _ named) []named {
			return []named{newNamed("other", "z", "10.96.0.9", ready("10.244.2.2", "b"))}
		}, app},
		"the oldest Service, and then the first name": {func(_, _ named) []named {
			newer := newNamed("shop", "a", "10.96.0.8", ready("10.244.2.2", "b"))
			newer.service.CreationTimestamp = metav1.Now()
			return []named{newer, newNamed("shop", "z", "10.96.0.9", ready("10.244.2.2", "b"))}
		}, app + " " + front},
	} {
		all := []named{newNamed("blog", "app", "10.96.0.2", ready("10.244.1.2", "a")), newNamed("shop", "front", "10.96.0.3", ready("10.244.2.2", "b"))}
		var services []*corev1.Service
		var slices []*discoveryv1.EndpointSlice
		for _, n := range append(test.change(all[0], all[1]), all...) {
			services, slices = append(services, n.service), append(slices, n.slice)
		}
		node := proxy.Options{NodeName: "a", ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
		if got := fmt.Sprint(proxy.Compute(services, slices, node).Sources); got != "["+test.want+"]" {
			t.Errorf("%s: got %s, want [%s]", name, got, test.want)
		}
	}
}
