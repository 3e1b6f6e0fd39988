package acme

import (
	"slices"
	"sync"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/request"
)

const (
	// certManagerKind is the CRD that shows that cert-manager is installed.
	certManagerKind = "certificates.cert-manager.io"
	// gatewaySyncTimeout limits the wait for the Gateways. A stuck Gateway controller must not let the
	// certificates of Ingresses expire.
	gatewaySyncTimeout = time.Minute
)

// Requesters indexes the objects that have certificate annotations or options.
type Requesters struct {
	definitions *informer.Informer[*metav1.PartialObjectMetadata]
	ours        func(*networkingv1.Ingress) bool

	mu       sync.Mutex
	byKey    map[controller.Request]*request.Requester
	bySecret map[controller.Request][]*request.Requester
	wake     map[*func(*request.Requester)]bool
	// frontends maps each Gateway's frontend to its namespace. It is nil until the Gateways are known.
	frontends map[string]string
	due       time.Time
}

// NewRequesters watches the Ingresses. Call it before the caches run. ours reports whether Muster serves an
// Ingress.
func NewRequesters(caches *controller.Caches, ours func(*networkingv1.Ingress) bool) *Requesters {
	s := &Requesters{
		definitions: controller.MetadataCache(caches, definitionType()), ours: ours,
		byKey: map[controller.Request]*request.Requester{}, bySecret: map[controller.Request][]*request.Requester{}, wake: map[*func(*request.Requester)]bool{},
	}
	controller.Cache[*networkingv1.Ingress](caches).OnChange(func(old, now *networkingv1.Ingress) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if now == nil {
			s.set(keyOf("Ingress", old), nil)
		} else {
			s.set(keyOf("Ingress", now), request.OfIngress(now))
		}
	})
	return s
}

func definitionType() string { return sdk.TypeNameOf[*apiextensionsv1.CustomResourceDefinition]() }

func keyOf(kind string, o metav1.Object) controller.Request {
	return controller.Request{Namespace: o.GetNamespace(), Name: kind + "/" + o.GetName()}
}

func secretsOf(a *request.Requester) (keys []controller.Request) {
	for _, name := range a.Secrets() {
		keys = append(keys, controller.Request{Namespace: a.Object.GetNamespace(), Name: name})
	}
	return keys
}

// AwaitGateways pauses orders until SetGateways is called. A new leader must wait, because an Ingress and a
// Gateway may share a certificate.
func (s *Requesters) AwaitGateways() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frontends, s.due = nil, time.Now().Add(gatewaySyncTimeout)
}

// SetGateways replaces the list of Gateways and ListenerSets that Muster serves.
func (s *Requesters) SetGateways(gateways []*gatewayv1.Gateway, sets []*gatewayv1.ListenerSet) {
	now, frontends := map[controller.Request]*request.Requester{}, map[string]string{}
	for _, g := range gateways {
		now[keyOf("Gateway", g)], frontends[ingressconfig.GatewayFrontend(g.Namespace, g.Name)] = request.OfGateway(g), g.Namespace
	}
	for _, set := range sets {
		now[keyOf("ListenerSet", set)] = request.OfListenerSet(set)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frontends = frontends
	for key, a := range s.byKey {
		if a.Frontend != ingressconfig.IngressFrontend && now[key] == nil {
			s.set(key, nil)
		}
	}
	for key, a := range now {
		if old := s.byKey[key]; a != nil && (old == nil || old.Object != a.Object) {
			s.set(key, a)
		}
	}
}

// set replaces an object's request; nil removes it. The caller holds the lock.
func (s *Requesters) set(key controller.Request, now *request.Requester) {
	if old := s.byKey[key]; old != nil {
		delete(s.byKey, key)
		for _, secret := range secretsOf(old) {
			s.bySecret[secret] = slices.DeleteFunc(s.bySecret[secret], func(a *request.Requester) bool { return a == old })
			if len(s.bySecret[secret]) == 0 {
				delete(s.bySecret, secret)
			}
		}
		s.changed(old)
	}
	if now != nil && now.Object.GetDeletionTimestamp() == nil {
		s.byKey[key] = now
		for _, secret := range secretsOf(now) {
			s.bySecret[secret] = append(s.bySecret[secret], now)
		}
		s.changed(now)
	}
}

func (s *Requesters) changed(a *request.Requester) {
	for wake := range s.wake {
		(*wake)(a)
	}
}

// inputs reconcile an object's keys when its request may have changed. keys must not call back into s.
func (s *Requesters) inputs(keys func(*request.Requester) []controller.Request) []controller.Input {
	return []controller.Input{
		controller.Reads[*networkingv1.Ingress](),
		controller.For(func(*networkingv1.IngressClass) []controller.Request { return s.where(anyRequester, keys) }),
		controller.ForMetadata(definitionType(), func(d *metav1.PartialObjectMetadata) []controller.Request {
			if d.Name != certManagerKind {
				return nil
			}
			return s.where(anyRequester, keys)
		}),
		controller.News("certificates", func(add func(controller.Request)) func() {
			return s.subscribe(func(a *request.Requester) {
				for _, key := range keys(a) {
					add(key)
				}
			})
		}),
	}
}

func (s *Requesters) subscribe(wake func(*request.Requester)) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wake[&wake] = true
	for _, a := range s.byKey {
		wake(a)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.wake, &wake)
	}
}

func anyRequester(*request.Requester) bool { return true }

// where returns the keys of the matching requesters, regardless of their class.
func (s *Requesters) where(matches func(*request.Requester) bool, keys func(*request.Requester) []controller.Request) (out []controller.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.byKey {
		if matches(a) {
			out = append(out, keys(a)...)
		}
	}
	return out
}

// complete reports whether the Gateways are known, or the wait for them has timed out.
func (s *Requesters) complete() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frontends != nil || time.Now().After(s.due)
}

// hasFrontend reports whether a frontend belongs to a Gateway in the namespace.
func (s *Requesters) hasFrontend(namespace, frontend string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frontends[frontend] == namespace
}

// get returns what an object requests from Muster, or nil.
func (s *Requesters) get(key controller.Request) *request.Requester {
	s.mu.Lock()
	a := s.byKey[key]
	s.mu.Unlock()
	return s.effective(a)
}

// of returns the requesters that name a Secret.
func (s *Requesters) of(secret controller.Request) (out []*request.Requester) {
	s.mu.Lock()
	all := slices.Clone(s.bySecret[secret])
	s.mu.Unlock()
	for _, a := range all {
		a = s.effective(a)
		if a != nil {
			out = append(out, a)
		}
	}
	return out
}

// effective drops the requests that are for another ingress controller or for cert-manager.
func (s *Requesters) effective(a *request.Requester) *request.Requester {
	if a == nil {
		return nil
	}
	if ing, ok := a.Object.(*networkingv1.Ingress); ok && !s.ours(ing) {
		return nil
	}
	_, certManager := s.definitions.Get("", certManagerKind)
	return a.WithCertManager(certManager)
}
