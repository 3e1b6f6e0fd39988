package ingress

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

func TestUnknownClassIsReportedImmediately(t *testing.T) {
	ing := &networkingv1.Ingress{Spec: networkingv1.IngressSpec{IngressClassName: new("ngnix")}}
	if v := decideStatus(ing, false, true, configstore.Status{}); v.problem.Reason != "UnknownClass" || v.transient {
		t.Errorf("got %+v", v)
	}
}

func TestStatusWarningsHaveACause(t *testing.T) {
	ing := &networkingv1.Ingress{Spec: networkingv1.IngressSpec{IngressClassName: new("edge")}}
	for want, v := range map[finding.Finding]desiredStatus{
		warning.RouteRejected(finding.MissingParent): decideStatus(ing, false, true, configstore.Status{}),
		warning.RoutePending():                       decideStatus(ing, true, false, configstore.Status{Reason: configstore.ReasonPending}),
		warning.RouteRejected(""):                    decideStatus(ing, true, false, configstore.Status{Reason: configstore.ReasonRefused}),
		{}:                                           decideStatus(ing, true, false, configstore.Status{Reason: "PortInUse"}),
	} {
		w := toWarnings([]translate.Finding{{Ingress: ing, Finding: v.problem}})[0]
		if w.Cause != want {
			t.Errorf("%s: cause = %+v, want %+v", w.Reason, w.Cause, want)
		}
	}
}
