package controllermanager_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager"
)

func balanced(name string, port int32) *corev1.Service {
	return &corev1.Service{Namespace: "default", Name: name,
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: port}}}}
}

// answersAt says whether a service has these nodes' addresses.
func (w *world) answersAt(name string, nodes ...string) func() bool {
	return func() bool {
		var got []string
		for _, in := range get[*corev1.Service](w, name).Status.LoadBalancer.Ingress {
			got = append(got, strings.TrimPrefix(in.IP, "192.0.2."))
		}
		return slices.Equal(got, nodes)
	}
}

// Leaders are lost while services, nodes and another balancer come and go.
func TestLoadBalancerOutlivesLeaders(t *testing.T) {
	inWorld(t, func(w *world) {
		first, stopFirst := w.manage("a")
		w.within(5*time.Second, "a leader", first.Leading)
		w.node(1)
		w.node(2)
		create(w, balanced("web", 80))
		w.within(5*time.Second, "both nodes' addresses", w.answersAt("web", "1", "2"))
		create(w, balanced("late", 80))
		w.within(5*time.Second, "an event about the port", func() bool {
			return slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool {
				return e.InvolvedObject.Name == "late" && e.Reason == "PortInUse" && strings.Contains(e.Message, "default/web")
			})
		})
		stopFirst()
		w.node(3)
		if err := sdk.Delete[*corev1.Service](w.ctx, w.client, "default", "web", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		second, stopSecond := w.manage("b")
		w.within(time.Minute, "the second leads", second.Leading)
		w.within(5*time.Second, "the port for who waited", w.answersAt("late", "1", "2", "3"))
		w.agent("n2").become(silent)
		w.within(time.Minute, "a silent node's address is taken away", w.answersAt("late", "1", "3"))
		w.agent("n2").become(answering)
		w.within(time.Minute, "and comes back", w.answersAt("late", "1", "2", "3"))

		late := get[*corev1.Service](w, "late")
		late.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}}
		if _, err := sdk.UpdateStatus(w.ctx, w.client, late); err != nil {
			t.Fatal(err)
		}
		create(w, balanced("other", 80))
		w.within(5*time.Second, "the port is free once another balancer took its service", w.answersAt("other", "1", "2", "3"))
		stopSecond()
		third, stop := w.manageWith("c", func(c *controllermanager.Config) { c.Disable = []string{settings.LoadBalancer} })
		defer stop()
		w.within(time.Minute, "the third leads", third.Leading)
		w.within(5*time.Second, "turned off, it takes its addresses back", w.answersAt("other"))
		if got := get[*corev1.Service](w, "late").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != "203.0.113.9" {
			t.Errorf("the other balancer's address became %v", got)
		}
	})
}
