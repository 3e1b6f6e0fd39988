package ingressclass_test

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressclass"
)

func TestWhatAnotherControllerMayServeIsLeftToIt(t *testing.T) {
	for _, c := range []struct {
		class, controller string // the controller has an IngressClass of another name
		addressed, ours   bool
	}{
		{"", "", false, true}, {"", "", true, false}, {"", "traefik.io/ingress-controller", false, false},
		{"nginx", "", false, true}, {"nginx", "", true, false}, {"nginx", "k8s.io/ingress-nginx", false, false},
		{"nginx", "traefik.io/ingress-controller", false, true}, {"muster", "k8s.io/ingress-nginx", true, true},
	} {
		ing := &networkingv1.Ingress{Annotations: map[string]string{"kubernetes.io/ingress.class": c.class}}
		if c.addressed {
			ing.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{Hostname: "theirs"}}
		}
		var classes []*networkingv1.IngressClass
		if c.controller != "" {
			classes = append(classes, &networkingv1.IngressClass{Name: "public", Spec: networkingv1.IngressClassSpec{Controller: c.controller}})
		}
		if got := ingressclass.Ours(ing, classes); got != c.ours {
			t.Errorf("%+v: ours is %v", c, got)
		}
	}
}

func TestOnlyAClassThatWasThereFirstKeepsIngressesFromUs(t *testing.T) {
	class := func(name, controller string, made int64) *networkingv1.IngressClass {
		return &networkingv1.IngressClass{Name: name, CreationTimestamp: metav1.Unix(made, 0), Spec: networkingv1.IngressClassSpec{Controller: controller}}
	}
	for made, ours := range map[int64]bool{1: false, 3: true} {
		classes := []*networkingv1.IngressClass{class(ingressclass.Muster, ingressclass.Controller, 2), class("theirs", "example.com/theirs", made)}
		if got := ingressclass.Ours(&networkingv1.Ingress{}, classes); got != ours {
			t.Errorf("beside a class of second %d: ours is %v", made, got)
		}
	}
}
