package podproxy_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"

	"github.com/musterhq/muster/services/apiserver/internal/agentclient"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

// behavior is how an agent responds to a dial, given the time since the test began. nil connects.
type behavior func(ctx context.Context, since time.Duration) error

type scripted struct {
	start  time.Time
	byNode map[string]behavior
}

// via is a connection that names the node and the relayed address.
type via struct {
	net.Conn
	route string
}

func (via) Close() error { return nil }

func (s scripted) Dial(ctx context.Context, node, _ string, start *agentv1.DialStart) (net.Conn, error) {
	if respond := s.byNode[node]; respond != nil {
		if err := respond(ctx, time.Since(s.start)); err != nil {
			return nil, err
		}
	}
	return via{route: strings.TrimSpace(node + " " + start.GetPodIp())}, nil
}

func downFor(d time.Duration) behavior {
	return func(_ context.Context, since time.Duration) error {
		if since >= d {
			return nil
		}
		return agentclient.UnreachableError{Err: status.Error(codes.Unavailable, "the agent is down")}
	}
}

func silent(ctx context.Context, _ time.Duration) error {
	<-ctx.Done()
	return ctx.Err()
}

func failing(code codes.Code, text string) behavior {
	return func(context.Context, time.Duration) error { return status.Error(code, text) }
}

// A webhook's pod on n1 stays reachable while the agent of n1 is down.
func TestWebhookWithoutItsAgent(t *testing.T) {
	older := failing(codes.NotFound, "pod does not exist")
	for _, test := range []struct {
		name    string
		n1, n2  behavior
		replica bool // n2 has a second pod
		want    string
		within  time.Duration
	}{
		{name: "healthy", want: "n1"},
		{name: "stopped", n1: downFor(time.Hour), want: "n2 10.244.0.3"},
		{name: "starting", n1: older, want: "n2 10.244.0.3"},
		{name: "frozen", n1: silent, want: "n2 10.244.0.3", within: time.Second},
		{name: "another replica", n1: downFor(time.Hour), replica: true, want: "n2"},
		{name: "a NetworkPolicy drops the relay", n1: downFor(5 * time.Second), n2: silent, want: "n1", within: 6 * time.Second},
		{name: "the relay is an older agent", n1: downFor(time.Hour), n2: older, want: "the agent is down", within: 9 * time.Second},
		{name: "the pod is down", n1: failing(codes.Unavailable, "connection refused"), want: "connection refused"},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			s, _ := objectstest.New(t)
			for _, name := range []string{"n1", "n2"} {
				put(t, s, &corev1.Node{Name: name, Status: corev1.NodeStatus{
					Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}},
					Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
				}})
			}
			meta := metav1.ObjectMeta{Name: "hook", Namespace: "default", Labels: map[string]string{discoveryv1.LabelServiceName: "hook"}}
			slice := &discoveryv1.EndpointSlice{
				ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: new(int32(443))}},
				Endpoints: []discoveryv1.Endpoint{endpoint("first", "10.244.0.3", true), endpoint("second", "10.244.1.3", test.replica)},
			}
			slice.Endpoints[1].NodeName = new("n2")
			put(t, s, &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 443}}}}, slice)

			start := time.Now()
			to, err := podproxy.New(s, scripted{start, map[string]behavior{"n1": test.n1, "n2": test.n2}}).Resolve(t.Context(), "default", "hook", 443)
			if err != nil {
				t.Fatal(err)
			}
			var got string
			if conn, err := to.Dial(t.Context(), "tcp", to.Host); err != nil {
				got = err.Error()
			} else {
				got = conn.(via).route
			}
			if took := time.Since(start); got != test.want || took > test.within {
				t.Errorf("%s: %q after %s, want %q within %s", test.name, got, took, test.want, test.within)
			}
		})
	}
}
