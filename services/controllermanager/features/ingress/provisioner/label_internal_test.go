package provisioner

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

func TestALabelWithoutEffectIsFound(t *testing.T) {
	for _, test := range []struct{ values, want []string }{
		{[]string{"True", "false"}, []string{"True", "false"}},
		{[]string{"true", "false", "yes"}, []string{"yes"}},
	} {
		var got []string
		nodes := []*corev1.Node{{}}
		for _, value := range test.values {
			nodes = append(nodes, &corev1.Node{Name: value, Labels: map[string]string{ingressconfig.NodeLabel: value}})
		}
		for _, f := range mislabelled(nodes) {
			got = append(got, f.Object.GetName())
		}
		slices.Sort(got)
		if !slices.Equal(got, test.want) {
			t.Errorf("of %v, %v are warned", test.values, got)
		}
	}
}

func TestFrontendIsNamedAfterItsOwner(t *testing.T) {
	forged := map[string]string{ingressconfig.FrontendOwnerAnnotation: "somebody else"}
	frontends := gather([]*Demand{
		{Name: "g", Of: "Gateway a/door", Ports: []Port{"tcp-80"}}, {Name: "g", Annotations: forged},
		{Name: ingressconfig.IngressFrontend, Ports: []Port{"tcp-80"}},
	})
	for want, s := range map[string]*corev1.Service{
		"Gateway a/door": service(frontends["g"].Frontend, nil, false), "the Ingresses": service(frontends[ingressconfig.IngressFrontend].Frontend, nil, false),
		"Service a/ingress": {ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: ingressconfig.IngressFrontend, Annotations: forged}},
	} {
		if got := ingressconfig.Holder(s); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
