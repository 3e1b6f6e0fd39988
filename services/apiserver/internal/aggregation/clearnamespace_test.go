package aggregation_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// pond is the server of an aggregated API: frogs, which it deletes together, and newts, which it
// deletes one by one. Some have a finalizer, and stay.
type pond struct {
	mu      sync.Mutex
	animals map[string][]string // by resource
	users   []string
}

const pondPath = "/apis/pond.example/v1"

func (p *pond) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.URL.Path == pondPath {
		fmt.Fprint(w, `{"kind": "APIResourceList", "groupVersion": "pond.example/v1", "resources": [
			{"name": "frogs", "namespaced": true, "kind": "Frog", "verbs": ["delete", "deletecollection", "list"]},
			{"name": "newts", "namespaced": true, "kind": "Newt", "verbs": ["delete", "list"]},
			{"name": "ripples", "namespaced": true, "kind": "Ripple", "verbs": ["get", "list"]},
			{"name": "ponds", "namespaced": false, "kind": "Pond", "verbs": ["delete", "deletecollection", "list"]}]}`)
		return
	}
	rest, ok := strings.CutPrefix(r.URL.Path, pondPath+"/namespaces/old/")
	if !ok {
		http.NotFound(w, r)
		return
	}
	p.users = append(p.users, r.Header.Get("X-Remote-User"))
	resource, name, _ := strings.Cut(rest, "/")
	if r.Method == http.MethodDelete {
		p.animals[resource] = slices.DeleteFunc(p.animals[resource], func(a string) bool {
			return (name == "" || name == a) && !strings.HasPrefix(a, "kept")
		})
	}
	list := metav1.PartialObjectMetadataList{}
	for _, a := range p.animals[resource] {
		obj := metav1.PartialObjectMetadata{Name: a}
		if strings.HasPrefix(a, "kept") {
			obj.Finalizers = []string{"pond.example/keep"}
		}
		list.Items = append(list.Items, obj)
	}
	_ = json.NewEncoder(w).Encode(list)
}

// nearby finds one server for all services.
type nearby struct{ address string }

func (n nearby) Resolve(context.Context, string, string, int32) (podproxy.Endpoint, error) {
	return podproxy.Endpoint{Host: n.address, Dial: (&net.Dialer{}).DialContext}, nil
}

// aggregator has the pond behind a service of its name, and lost is told of its APIs.
func aggregator(t *testing.T, pond *pond, lost func(api, reason string)) (*aggregation.Aggregator, *objects.Service) {
	t.Helper()
	server := httptest.NewTLSServer(pond)
	t.Cleanup(server.Close)
	replica := objectstest.NewReplica()
	s, _ := objectstest.NewOver(t, replica)
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	a, err := aggregation.New(aggregation.Config{
		Objects: s, Store: replica.Store(), Finder: nearby{server.Listener.Addr().String()}, Authority: ca, Name: "s1", OnUnavailable: lost, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	create := func(obj registry.Object) {
		t.Helper()
		k, _ := s.Kinds().Of(obj)
		if _, err := s.Create(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: k, Namespace: obj.GetNamespace()}, obj, false); err != nil {
			t.Fatal(err)
		}
	}
	service := &apiregistrationv1.ServiceReference{Namespace: "default", Name: "pond", Port: new(int32(443))}
	create(&corev1.Service{Name: "pond", Namespace: "default", Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 443}}}})
	create(&discoveryv1.EndpointSlice{
		Name: "pond", Namespace: "default", Labels: map[string]string{discoveryv1.LabelServiceName: "pond"},
		AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: new(int32(443))}},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.9.8.7"}}},
	})
	for name, port := range map[string]int32{"pond": 443, "lake": 444} { // The service has no such port.
		of := *service
		of.Port = &port
		create(&apiregistrationv1.APIService{Name: "v1." + name + ".example", Spec: apiregistrationv1.APIServiceSpec{
			Group: name + ".example", Version: "v1", GroupPriorityMinimum: 100, VersionPriority: 10, InsecureSkipTLSVerify: true, Service: &of,
		}})
	}
	return a, s
}

// What other servers have in a namespace goes with it, and nobody says that it is gone while a
// server does not answer.
func TestClear(t *testing.T) {
	pond := &pond{animals: map[string][]string{"frogs": {"a", "b", "kept"}, "newts": {"c", "d"}, "ripples": {"e"}}}
	a, _ := aggregator(t, pond, nil)
	ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
	var running sync.WaitGroup
	running.Go(func() { _ = a.Run(ctx) })
	defer running.Wait()
	defer cancel()
	var got aggregation.Cleared
	poll.True(t, "one API is available", func() bool {
		got = a.Clear(ctx, "old")
		return len(got.Undiscovered) == 1
	})
	want := aggregation.Cleared{
		Undiscovered: []string{"lake.example/v1"},
		Remains:      []aggregation.Remains{{Resource: "frogs.pond.example", Count: 1, Finalizers: map[string]int64{"pond.example/keep": 1}}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("cleared %+v, want %+v", got, want)
	}
	pond.mu.Lock()
	defer pond.mu.Unlock()
	if left := fmt.Sprint(pond.animals); left != "map[frogs:[kept] newts:[] ripples:[e]]" {
		t.Errorf("left %s", left)
	}
	if pond.users[0] != "system:serviceaccount:kube-system:namespace-controller" {
		t.Errorf("asked by %s", pond.users[0])
	}
}
