package certificates_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/acme"
	acmez "github.com/mholt/acmez/v3/acme"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
)

type instead = func(http.ResponseWriter, *http.Request, acme.Order) bool

func (w *world) answer(f instead) { w.pebble.with(func() { w.pebble.instead = f }) }

func refuse(out http.ResponseWriter, status int, kind, detail string) bool {
	out.Header().Set("Content-Type", "application/problem+json")
	out.WriteHeader(status)
	fmt.Fprintf(out, `{"type": "urn:ietf:params:acme:error:%s", "detail": %q}`, kind, detail)
	return true
}

// lag holds an order up until the second proxy has been asked for its challenge a few times.
func (w *world) lag(name string) {
	w.lags.Store(true)
	w.ask(name)
	w.until("the proxies to be asked", func() error {
		if w.missed.Load() < 3 {
			return errors.New("they are not")
		}
		return nil
	})
}

func TestIssuesAndFollowsTheHosts(t *testing.T) {
	w := newWorld(t, false)
	w.ask("a")
	first := w.served("a.test")
	w.told("a", "CertificateIssued", "a.test")
	change(w, "shop", "a", func(ing *networkingv1.Ingress) {
		route(ing, "www.a.test")
		ing.Spec.TLS[0].Hosts = []string{"a.test", "www.a.test", "*.a.test"}
	})
	if second := w.served("www.a.test"); len(second.DNSNames) != 2 || string(second.RawSubjectPublicKeyInfo) == string(first.RawSubjectPublicKeyInfo) {
		t.Errorf("the second certificate is for %v, or has the key of the first", second.DNSNames)
	}
	w.told("a", "CertificateRefused", "*.a.test", "wildcard")
	w.pebble.ordered(t, "a.test", 2)
	w.until("the challenges to be gone", func() error {
		for _, s := range list[*corev1.Secret](w, ingressconfig.Namespace) {
			if s.Labels[ingressconfig.AuthorLabel] == "acme" {
				return errors.New(s.Name)
			}
		}
		return nil
	})
}

func TestMoreCertificatesThanRunAtOnce(t *testing.T) {
	w := newWorld(t, false)
	w.lag("a")
	others := []string{"b", "c", "d", "e"}
	for _, name := range others {
		w.ask(name)
	}
	w.lags.Store(false)
	for _, name := range append(others, "a") {
		w.served(name + ".test")
	}
}

func TestRenewsWhenTheIssuerSays(t *testing.T) {
	w := newWorld(t, false)
	var recalled atomic.Pointer[string]
	w.answer(func(out http.ResponseWriter, r *http.Request, _ acme.Order) bool {
		_, id, asks := strings.Cut(r.URL.Path, "/renewalInfo/")
		if !asks || (!recalled.CompareAndSwap(nil, &id) && *recalled.Load() != id) {
			return false
		}
		out.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(out, `{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`)
		return true
	})
	w.ask("a")
	w.told("a", "OrderingCertificate", "renewal is due")
	w.until("the renewal", func() error {
		if id, _ := acmez.ARIUniqueIdentifier(w.served("a.test")); id == *recalled.Load() {
			return errors.New("the first certificate is served")
		}
		return nil
	})
	if orders := w.pebble.ordered(t, "a.test", 2); orders[1].Replaces != *recalled.Load() {
		t.Errorf("the renewal replaces %q, want %q", orders[1].Replaces, *recalled.Load())
	}
}

func TestAnIssuerThatHoldsTheCertificateForReplaced(t *testing.T) {
	w := newWorld(t, false)
	w.answer(func(out http.ResponseWriter, _ *http.Request, order acme.Order) bool {
		return order.Replaces != "" && refuse(out, http.StatusConflict, "alreadyReplaced", "by another order")
	})
	w.ask("a")
	w.served("a.test")
	change(w, "shop", "a", func(ing *networkingv1.Ingress) {
		route(ing, "b.test")
		ing.Spec.TLS[0].Hosts = []string{"a.test", "b.test"}
	})
	w.served("b.test")
	if orders := w.pebble.ordered(t, "b.test", 2); orders[0].Replaces == "" || orders[1].Replaces != "" {
		t.Errorf("orders: %+v", orders)
	}
}

func TestTheIssuerIsToldWhenAllProxiesAnswerAlsoByAnotherLeader(t *testing.T) {
	w := newWorld(t, false)
	w.lag("a")
	w.manage()
	w.pebble.with(func() {
		if w.pebble.checks > 0 {
			t.Error("the issuer was told of a challenge that a proxy lacks")
		}
	})
	w.lags.Store(false)
	w.served("a.test")
	w.pebble.ordered(t, "a.test", 1)
}

func TestAFailedChallenge(t *testing.T) {
	w := newWorld(t, false)
	w.pebble.with(func() { w.pebble.unknown = []string{"a.test"} })
	w.ask("a")
	w.told("a", "CertificateFailed", "validate a.test", "Point all A and AAAA records", "The next attempt is at", "muster.io/certificate-retry")
	w.pebble.with(func() { w.pebble.unknown = nil })
	// The pause outlasts the leader, and holds up nobody else.
	w.manage()
	w.ask("b")
	w.served("b.test")
	w.pebble.ordered(t, "a.test", 1)
	w.retry("a")
	w.served("a.test")
}

func TestARateLimit(t *testing.T) {
	w := newWorld(t, false)
	until := time.Now().Add(50 * time.Hour).UTC().Truncate(time.Hour).Add(30 * time.Second)
	w.answer(func(out http.ResponseWriter, _ *http.Request, order acme.Order) bool {
		if !isFor(order, "a.test") {
			return false
		}
		out.Header().Set("Retry-After", until.Format(http.TimeFormat))
		return refuse(out, http.StatusTooManyRequests, "rateLimited", "too many certificates")
	})
	w.ask("a")
	w.told("a", "CertificateFailed", "too many certificates", "rate limit", "The next attempt is at "+until.Format("2006-01-02 15:04")+" UTC.")
	w.retry("a")
	w.manage()
	w.ask("b")
	w.served("b.test")
	w.pebble.ordered(t, "a.test", 1)
}

func TestSecretsOfOthersStay(t *testing.T) {
	w := newWorld(t, false)
	own := map[string][]byte{"tls.crt": []byte("mine"), "tls.key": []byte("mine")}
	// One comes while the order runs, one was there before, and one was Muster's.
	w.lag("during")
	create(w, &corev1.Secret{ObjectMeta: meta("shop", "during"), Data: own})
	w.lags.Store(false)
	create(w, &corev1.Secret{ObjectMeta: meta("shop", "before"), Data: own})
	w.ask("before")
	w.ask("after")
	w.served("after.test")
	change(w, "shop", "after", func(s *corev1.Secret) { s.Data["tls.key"] = own["tls.key"] })
	w.until("the end of the order", func() error {
		for _, s := range list[*corev1.Secret](w, "kube-system") {
			if strings.Contains(string(s.Data["record.json"]), "not written by Muster") {
				return nil
			}
		}
		return errors.New("no record tells of it")
	})
	for _, s := range list[*corev1.Secret](w, "shop") {
		w.told(s.Name, "CertificateRefused", "not written by Muster")
		if string(s.Data["tls.key"]) != "mine" {
			t.Errorf("Secret %s was overwritten", s.Name)
		}
	}
	w.pebble.ordered(t, "before.test", 0)
	// What was issued and could not be stored is not ordered again.
	if err := sdk.Delete[*corev1.Secret](t.Context(), w.client, "shop", "during", sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	w.retry("during")
	w.served("during.test")
	w.pebble.ordered(t, "during.test", 1)
}

func TestAnExternalAccount(t *testing.T) {
	w := newWorld(t, true)
	w.ask("a")
	w.told("a", "CertificateFailed", "set eab-key-id and eab-hmac-key in Secret kube-system/acme-issuer-pebble")
	change(w, "kube-system", "acme-issuer-pebble", func(s *corev1.Secret) {
		s.Data["eab-key-id"], s.Data["eab-hmac-key"] = []byte(accountID), []byte(accountKey)
	})
	w.served("a.test")
}

func TestNoneForAnotherClassOrAnotherNamespacesHost(t *testing.T) {
	w := newWorld(t, false)
	theirs := &networkingv1.Ingress{ObjectMeta: meta("shop", "theirs"), Spec: networkingv1.IngressSpec{
		IngressClassName: new("traefik"), TLS: []networkingv1.IngressTLS{{Hosts: []string{"theirs.test"}, SecretName: "theirs"}},
	}}
	theirs.Annotations = map[string]string{"muster.io/certificate": "pebble"}
	create(w, theirs)
	bank := &networkingv1.Ingress{ObjectMeta: meta("bank", "web"), Spec: networkingv1.IngressSpec{IngressClassName: &class}}
	route(bank, "bank.test")
	route(bank, "*.bank.test")
	create(w, &corev1.Namespace{ObjectMeta: meta("", "bank")})
	create(w, bank)
	w.ask("a")
	w.served("a.test")
	// A name below another's wildcard, for which no rule asks.
	below := &networkingv1.Ingress{ObjectMeta: meta("shop", "below"), Spec: networkingv1.IngressSpec{
		IngressClassName: &class, TLS: []networkingv1.IngressTLS{{Hosts: []string{"login.bank.test"}, SecretName: "below"}},
	}}
	below.Annotations = theirs.Annotations
	route(below, "below.test")
	create(w, below)
	w.told("below", "CertificateRefused", "login.bank.test belongs to the Ingresses of namespace bank")
	w.ask("bank")
	w.told("bank", "CertificateRefused", "bank.test belongs to the Ingresses of namespace bank")
	w.pebble.ordered(t, "bank.test", 0)
	w.pebble.ordered(t, "theirs.test", 0)
}

func TestANamespaceGetsOnlySoManyCertificates(t *testing.T) {
	w := newWorld(t, false)
	allow := func(n string) {
		change(w, "kube-system", "acme-issuer-pebble", func(s *corev1.Secret) { s.Data["certificates-per-namespace"] = []byte(n) })
	}
	allow("1")
	w.ask("a")
	w.served("a.test")
	w.ask("b")
	w.told("b", "CertificateRefused", "reached its certificate limit of 1")
	w.pebble.ordered(t, "b.test", 0)
	allow("2")
	w.served("b.test")
}
