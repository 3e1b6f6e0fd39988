package ingress

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

func TestUnknownClassIsReportedImmediately(t *testing.T) {
	ing := &networkingv1.Ingress{Spec: networkingv1.IngressSpec{IngressClassName: new("ngnix")}}
	if v := decideStatus(ing, false, true, configstore.Status{}); v.problem.Reason != "UnknownClass" || v.transient {
		t.Errorf("got %+v", v)
	}
}
