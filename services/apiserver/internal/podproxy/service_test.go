package podproxy_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// agents remember with what they were to connect.
type agents struct{ asked string }

func (a *agents) Dial(ctx context.Context, node, address string, start *agentv1.DialStart) (net.Conn, error) {
	if _, ends := ctx.Deadline(); !ends {
		return nil, errors.New("a silent node would be waited for without end")
	}
	a.asked = fmt.Sprint(node, " at ", address, ": ", start.GetNamespace(), "/", start.GetPod(), " ", start.GetPodUid(), " ", start.GetPort())
	here, there := net.Pipe()
	_ = there.Close()
	return here, nil
}

func put(t *testing.T, s *objects.Service, all ...registry.Object) {
	t.Helper()
	for _, obj := range all {
		k, ok := s.Kinds().Of(obj)
		if !ok {
			t.Fatalf("%T is not served", obj)
		}
		target := objects.Target{Kind: k, Namespace: obj.GetNamespace()}
		if _, err := s.Create(objectstest.As(pki.AdminIdentity()), target, obj, false); err != nil {
			t.Fatal(err)
		}
	}
}

func endpoint(pod, address string, ready bool) discoveryv1.Endpoint {
	return discoveryv1.Endpoint{
		Addresses: []string{address}, Conditions: discoveryv1.EndpointConditions{Ready: &ready}, NodeName: new("n1"),
		TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: pod, UID: "u1"},
	}
}

// A service is reached by its ready pods, through the agents of their nodes.
func TestService(t *testing.T) {
	s, _ := objectstest.New(t)
	node := &corev1.Node{Name: "n1"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = 10250
	meta := metav1.ObjectMeta{Name: "web", Namespace: "default"}
	slice := &discoveryv1.EndpointSlice{
		Name: "web-1", Namespace: "default", Labels: map[string]string{discoveryv1.LabelServiceName: "web"}, AddressType: discoveryv1.AddressTypeIPv4,
		Ports:     []discoveryv1.EndpointPort{{Name: new("https"), Port: ptr.To[int32](8443), Protocol: ptr.To(corev1.ProtocolTCP)}},
		Endpoints: []discoveryv1.Endpoint{endpoint("starting", "10.244.0.2", false), endpoint("ready", "10.244.0.3", true)},
	}
	put(t, s, node,
		&corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: "https", Port: 443}, {Name: "other", Port: 80}}}}, slice,
		&corev1.Service{Name: "idle", Namespace: "default", Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 443}}}},
		&corev1.Service{Name: "outside", Namespace: "default", Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName, ExternalName: "example.com"}})
	var through agents
	f := podproxy.New(s, &through)

	for _, port := range []string{"443", "https"} {
		to, err := f.Service(t.Context(), "default", "web", port)
		if err != nil || to.Host != "10.244.0.3:8443" {
			t.Fatalf("port %s: leads to %s, %v", port, to.Host, err)
		}
		through.asked = ""
		conn, err := to.Dial(context.Background(), "tcp", to.Host)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
		if want := "n1 at 192.0.2.1:10250: default/ready u1 8443"; through.asked != want {
			t.Errorf("connected with %s, want %s", through.asked, want)
		}
	}
	// The server's own calls may leave the cluster, clients' requests may not.
	for service, want := range map[string]string{"web": "10.244.0.3:8443", "outside": "example.com:443"} {
		if to, err := f.Resolve(t.Context(), "default", service, 443); err != nil || to.Host != want {
			t.Errorf("%s leads to %s, %v; want %s", service, to.Host, err, want)
		}
	}
	for _, c := range []struct{ service, port, want string }{
		{"outside", "443", `no service port 443 found for service "outside"`},
		{"idle", "443", `no endpoints available for service "idle"`},
		{"web", "80", `no endpoints available for service "web"`},
		{"web", "8443", `no service port 8443 found for service "web"`},
		{"none", "443", `services "none" not found`},
	} {
		if _, err := f.Service(t.Context(), "default", c.service, c.port); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s:%s: %v, want %s", c.service, c.port, err, c.want)
		}
	}
}
