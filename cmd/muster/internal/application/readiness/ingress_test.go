package readiness_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestWaitForIngress(t *testing.T) {
	const title = "ingress/site"
	for name, c := range map[string]struct {
		class, want string
		off         bool
	}{
		"ours":       {class: "muster", want: "Waiting for " + title + ": no address yet; port 80 is taken\nWarning: " + title + ": Service web is missing. Ingress site responds with 503, because its backend, Service web, does not exist. Create the Service, or correct the backend's name: see `kubectl get services -n a`\n" + title + " ready\n"},
		"another's":  {class: "other", want: "Not waiting for " + title + ": its class other belongs to the controller example.com/other\n"},
		"mistyped":   {class: "mustre", want: "Not waiting for " + title + ": there is no IngressClass mustre"},
		"turned off": {class: "muster", off: true, want: "Not waiting for " + title + ": Muster's ingress is disabled"},
	} {
		randtest.Bubble(t, func(t *testing.T) {
			client := sdktest.New(t).Client(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			for class, controller := range map[string]string{"muster": "muster.io/ingress", "other": "example.com/other"} {
				if class != "muster" || !c.off {
					must(sdk.Create(ctx, client, &networkingv1.IngressClass{Name: class, Spec: networkingv1.IngressClassSpec{Controller: controller}}))
				}
			}
			ing := must(sdk.Create(ctx, client, &networkingv1.Ingress{Namespace: "a", Name: "site", Spec: networkingv1.IngressSpec{
				IngressClassName: &c.class, DefaultBackend: &networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: "web"}},
			}}))
			for i, e := range [][2]string{{string(ing.UID), "port 80 is taken"}, {"deleted", "of an earlier one"}} {
				must(sdk.Create(ctx, client, &corev1.Event{
					Namespace: "a", GenerateName: "e", Type: corev1.EventTypeWarning, Message: e[1], LastTimestamp: metav1.Unix(int64(i+1), 0),
					InvolvedObject: corev1.ObjectReference{Kind: "Ingress", Name: "site", UID: types.UID(e[0])},
				}))
			}
			ing.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{IP: "10.0.0.1"}}
			defer time.AfterFunc(time.Minute, func() { must(sdk.UpdateStatus(ctx, client, ing)) }).Stop()

			said := &strings.Builder{}
			w := &readiness.Waiter{Client: client, Out: said, Err: said}
			err := w.Wait(ctx, []readiness.Object{{GroupVersionKind: networkingv1.SchemeGroupVersion.WithKind("Ingress"), Namespace: "a", Name: "site", Title: title}})
			synctest.Wait() // The waiter may see the address before its writer has the answer, which cancel would cut off.
			if err != nil || !strings.Contains(said.String(), c.want) || strings.Contains(said.String(), " ready") != (name == "ours") {
				t.Errorf("%s: %v; it says\n%swant\n%s", name, err, said, c.want)
			}
		})
	}
}
