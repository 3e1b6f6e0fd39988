package controllermanager_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/sdk"
)

// Endpoints that somebody keeps are mirrored while nothing selects pods and nothing
// forbids it.
func TestEndpointsAreMirrored(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		mirror := func() (addresses []string) {
			for _, s := range list[*discoveryv1.EndpointSlice](w) {
				for _, e := range s.Endpoints {
					addresses = append(addresses, e.Addresses...)
				}
			}
			return addresses
		}
		is := func(want string) func() bool {
			return func() bool {
				got := mirror()
				return (want == "" && len(got) == 0) || (len(got) == 1 && got[0] == want)
			}
		}
		svc := webService()
		svc.Spec.Selector = nil
		create(w, svc)
		ep := &corev1.Endpoints{Namespace: svc.Namespace, Name: svc.Name, Subsets: []corev1.EndpointSubset{{
			Addresses: []corev1.EndpointAddress{{IP: "10.1.2.3"}}, Ports: []corev1.EndpointPort{{Port: 80, Protocol: corev1.ProtocolTCP}},
		}}}
		create(w, ep)
		w.within(time.Second, "a slice", is("10.1.2.3"))
		change(w, svc.Name, func(ep *corev1.Endpoints) { ep.Subsets[0].Addresses[0].IP = "10.2.3.4" })
		w.within(time.Second, "the other address", is("10.2.3.4"))
		change(w, svc.Name, func(ep *corev1.Endpoints) { ep.Labels = map[string]string{discoveryv1.LabelSkipMirror: "true"} })
		w.within(time.Second, "no slice", is(""))
		change(w, svc.Name, func(ep *corev1.Endpoints) { ep.Labels = nil })
		w.within(time.Second, "the slice again", is("10.2.3.4"))
		change(w, svc.Name, func(s *corev1.Service) { s.Spec.Selector = map[string]string{"app": "web"} })
		w.within(time.Second, "no slice beside the selected pods'", is(""))
	})
}

// A service that loses its selector goes on leading to the pods that it had, until
// somebody changes its endpoints.
func TestEndpointsOutliveTheSelector(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		pair(w)
		addresses := func() (n int) {
			for _, s := range list[*discoveryv1.EndpointSlice](w) {
				n += len(s.Endpoints)
			}
			return n
		}
		change(w, "web", func(s *corev1.Service) { s.Spec.Selector = nil })
		time.Sleep(time.Minute)
		if n := addresses(); n != 4 {
			t.Errorf("%d endpoints without a selector, want the 4 from before", n)
		}
		change(w, "web", func(ep *corev1.Endpoints) { ep.Subsets[0].Addresses = ep.Subsets[0].Addresses[:1] })
		w.within(time.Second, "one endpoint", func() bool { return addresses() == 1 })
	})
}

// Somebody saved what a controller had made and uses it for a service without selector.
func TestCopiedEndpointsStay(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		svc := webService()
		svc.Spec.Selector = nil
		create(w, svc)
		create(w, &discoveryv1.EndpointSlice{
			Namespace: svc.Namespace, Name: "copy", Labels: map[string]string{
				discoveryv1.LabelServiceName: svc.Name, discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"},
			AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.1.2.3"}}},
		})
		create(w, &corev1.Endpoints{
			Namespace: svc.Namespace, Name: svc.Name, Labels: map[string]string{"endpoints.kubernetes.io/managed-by": "endpoint-controller"},
			Subsets: []corev1.EndpointSubset{{Addresses: []corev1.EndpointAddress{{IP: "10.1.2.3"}}}},
		})
		time.Sleep(time.Minute)
		if !exists[*discoveryv1.EndpointSlice](w, "copy") || !exists[*corev1.Endpoints](w, svc.Name) {
			t.Error("what was copied is gone")
		}
	})
}

// Endpoints that somebody keeps go with their service, and not before it comes.
func TestManualEndpointsAreDeletedWithTheirService(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		time.Sleep(2 * time.Second)
		svc := webService()
		svc.Spec.Selector = nil
		ep := &corev1.Endpoints{Namespace: svc.Namespace, Name: svc.Name, Subsets: []corev1.EndpointSubset{{
			Addresses: []corev1.EndpointAddress{{IP: "10.1.2.3"}}, Ports: []corev1.EndpointPort{{Port: 80, Protocol: corev1.ProtocolTCP}},
		}}}
		create(w, ep)
		time.Sleep(time.Minute)
		create(w, svc)
		time.Sleep(time.Minute)
		if !exists[*corev1.Endpoints](w, svc.Name) {
			t.Fatal("the endpoints went without a reason")
		}
		if err := sdk.Delete[*corev1.Service](w.ctx, w.client, svc.Namespace, svc.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(time.Second, "no endpoints and no slice", func() bool {
			return !exists[*corev1.Endpoints](w, svc.Name) && len(list[*discoveryv1.EndpointSlice](w)) == 0
		})
	})
}
