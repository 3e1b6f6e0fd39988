package ingress

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

func TestUnknownClassIsReportedImmediately(t *testing.T) {
	ing := &networkingv1.Ingress{Spec: networkingv1.IngressSpec{IngressClassName: new("ngnix")}}
	if v := decideStatus(ing, false, true, configstore.Status{}); v.problem.Reason != "UnknownClass" || v.transient {
		t.Errorf("got %+v", v)
	}
}

func TestOlderServersParseTheSameCauseFromStatusWarnings(t *testing.T) {
	ing := &networkingv1.Ingress{Spec: networkingv1.IngressSpec{IngressClassName: new("edge")}}
	addresses := []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	for _, v := range []desiredStatus{
		decideStatus(ing, false, true, configstore.Status{}),
		decideStatus(ing, true, false, configstore.Status{Addresses: addresses}),
		decideStatus(ing, true, false, configstore.Status{Reason: configstore.ReasonPending}),
		decideStatus(ing, true, false, configstore.Status{Reason: configstore.ReasonRefused}),
		decideStatus(ing, true, false, configstore.Status{Reason: "PortInUse"}),
	} {
		w := toWarnings([]translate.Finding{{Ingress: ing, Finding: v.problem}})[0]
		e := &corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "Ingress"}, Reason: w.Reason, Message: w.Message}
		if parsed := cause.OfEvent(e); w.Cause != parsed {
			t.Errorf("%s: cause = %+v, but the message has %+v", w.Reason, w.Cause, parsed)
		}
	}
}
