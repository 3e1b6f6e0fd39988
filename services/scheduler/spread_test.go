package scheduler_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
)

// The pods of a Service are spread by default while the Service exists. A StatefulSet's pods are
// spread even if a Service selects each of them alone.
func TestDefaultSpread(t *testing.T) {
	inBubble(t, func(f *fixture) {
		for name, cpu := range map[string]string{"large": "64", "small": "4"} {
			n := node(name, cpu)
			n.Labels[corev1.LabelHostname] = name
			create(f, n)
		}
		f.start("a")
		service := func(name, key, value string) *corev1.Service {
			return &corev1.Service{Namespace: "default", Name: name, Spec: corev1.ServiceSpec{Selector: map[string]string{key: value}}}
		}
		expect := func(p *corev1.Pod, want string) {
			time.Sleep(time.Second)
			create(f, p)
			time.Sleep(time.Second)
			if got := f.pod(p.Name).Spec.NodeName; got != want {
				f.Errorf("%s is on %q, want %s", p.Name, got, want)
			}
		}
		expect(pod("first", "1"), "large")
		expect(pod("no-service", "1"), "large")
		create(f, service("web", "app", "web"))
		expect(pod("service", "1"), "small")
		if err := sdk.Delete[*corev1.Service](f.Context(), f.client, "default", "web", sdk.DeleteOptions{}); err != nil {
			f.Fatal(err)
		}
		expect(pod("deleted", "1"), "large")
		for _, member := range [][2]string{{"db-0", "large"}, {"db-1", "small"}} {
			p := pod(member[0], "1")
			p.Labels = map[string]string{"member": p.Name}
			p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db", UID: "db", Controller: new(true)}}
			create(f, service(p.Name, "member", p.Name))
			expect(p, member[1])
		}
	})
}
