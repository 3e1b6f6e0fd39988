package controllermanager_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager"
)

const nginxPrefix = "nginx.ingress.kubernetes.io/"

// ingressFor leads a host to the Service web; an empty class is none.
func ingressFor(name, host, class string) *networkingv1.Ingress {
	ing := &networkingv1.Ingress{Namespace: "default", Name: name, Spec: networkingv1.IngressSpec{
		DefaultBackend: &networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{Name: "web", Port: networkingv1.ServiceBackendPort{Number: 80}}},
		Rules:          []networkingv1.IngressRule{{Host: host}},
	}}
	if class != "" {
		ing.Spec.IngressClassName = new(class)
	}
	return ing
}

// hostPiece is the piece of a host and its Secret's version; nil when there is none.
func (w *world) hostPiece(host string) (*ingressconfig.Shard, string) {
	for _, s := range list[*corev1.Secret](w) {
		if p, err := ingressconfig.Read(s); err == nil && len(p.VirtualHosts) > 0 && p.VirtualHosts[0].Host == host {
			return p, s.ResourceVersion
		}
	}
	return nil, ""
}

func (w *world) ingressTold(name, reason, words string) func() bool {
	return func() bool {
		return slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool {
			return e.InvolvedObject.Name == name && e.Reason == reason && strings.Contains(e.Message, words)
		})
	}
}

func TestDisabledIngressTakesBackWhatItMade(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		create(w, &networkingv1.IngressClass{Name: "inner", Spec: networkingv1.IngressClassSpec{Controller: "muster.io/ingress"}})
		create(w, ingressFor("shop", "shop", "inner"))
		there := func(pieces, classes int) func() bool {
			return func() bool {
				return len(list[*corev1.Secret](w)) == pieces && len(list[*networkingv1.IngressClass](w)) == classes
			}
		}
		w.within(10*time.Second, "a piece, and our class beside the user's", there(1, 2))
		stop()
		w.manageWith("b", func(c *controllermanager.Config) { c.Disable = []string{settings.Ingress} })
		w.within(time.Minute, "the user's class alone", there(0, 1))
		if left := list[*networkingv1.IngressClass](w)[0].Name; left != "inner" {
			t.Errorf("%s is left", left)
		}
	})
}

func TestIngressFollowsWhatItNames(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		ing := ingressFor("shop", "shop", "")
		ing.Annotations = map[string]string{nginxPrefix + "auth-type": "basic", nginxPrefix + "auth-secret": "users", nginxPrefix + "custom-headers": "headers"}
		create(w, ing)
		route := func(holds func(ingressconfig.Route) bool) func() bool {
			return func() bool {
				piece, _ := w.hostPiece("shop")
				return piece != nil && holds(piece.VirtualHosts[0].Routes[0])
			}
		}
		closed := route(func(r ingressconfig.Route) bool { return r.Status == 503 })
		w.within(10*time.Second, "a closed route", closed)
		w.within(5*time.Second, "a word about the Secret", w.ingressTold("shop", "InvalidAnnotation", `"users" does not exist`))
		create(w, &corev1.Secret{Namespace: "default", Name: "users", Data: map[string][]byte{"auth": []byte("ann:{PLAIN}x")}})
		w.within(5*time.Second, "the user", route(func(r ingressconfig.Route) bool { return r.Access != nil && r.Access.Basic.Users["ann"] != "" }))
		create(w, &corev1.Service{Namespace: "default", Name: "web", Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: "http", Port: 80}}}})
		w.within(5*time.Second, "the Service's port", route(func(r ingressconfig.Route) bool { return r.Backends[0].PortName == "http" }))
		create(w, &corev1.ConfigMap{Namespace: "default", Name: "headers", Data: map[string]string{"X-Shop": "1"}})
		w.within(5*time.Second, "the header", route(func(r ingressconfig.Route) bool { return len(r.Filters.ResponseHeaders.Set) == 1 }))
		change(w, "headers", func(m *corev1.ConfigMap) { m.Data["X-Second"] = "2" })
		w.within(5*time.Second, "the second header", route(func(r ingressconfig.Route) bool { return len(r.Filters.ResponseHeaders.Set) == 2 }))
		if err := sdk.Delete[*corev1.Secret](w.ctx, w.client, "default", "users", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(5*time.Second, "the route is closed again", closed)

		wildcard := ingressFor("all", "", "")
		wildcard.Spec.TLS = []networkingv1.IngressTLS{{}}
		create(w, wildcard)
		w.within(5*time.Second, "the port that a wider name has opened", func() bool {
			piece, _ := w.hostPiece("shop")
			return len(piece.VirtualHosts) == 2
		})
	})
}

// An Ingress that is older, and gets the host later, does not get it; also after a change of leader.
func TestHostStaysWithItsNamespace(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		create(w, ingressFor("older", "elsewhere", ""))
		time.Sleep(time.Minute)
		first := ingressFor("shop", "shop", "")
		first.Namespace = "sales"
		create(w, first)
		w.within(5*time.Second, "the host", func() bool { piece, _ := w.hostPiece("shop"); return piece != nil })
		stop()
		change(w, "older", func(ing *networkingv1.Ingress) { ing.Spec.Rules[0].Host = "shop" })
		w.manage("b")
		w.within(time.Minute, "a word to the latecomer", w.ingressTold("older", "HostTaken", "namespace sales"))
		if piece, _ := w.hostPiece("shop"); piece.VirtualHosts[0].Routes[0].Source.Namespace != "sales" {
			t.Errorf("the host is served by %v", piece.VirtualHosts[0].Routes[0].Source)
		}
		w.within(5*time.Second, "the host that was left is gone", func() bool { piece, _ := w.hostPiece("elsewhere"); return piece == nil })
		if err := sdk.Delete[*networkingv1.Ingress](w.ctx, w.client, "sales", "shop", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(5*time.Second, "the host for who waited", func() bool { piece, _ := w.hostPiece("shop"); return piece != nil && piece.Owner == "default" })
	})
}

func TestChangeOfOneIngressWritesOneShard(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		const hosts = 50
		for i := range hosts {
			create(w, ingressFor(fmt.Sprint("i", i), fmt.Sprintf("h%d.example.com", i), ""))
		}
		versions := func() (out []string) {
			for _, s := range list[*corev1.Secret](w) {
				out = append(out, s.ResourceVersion)
			}
			return out
		}
		w.within(10*time.Second, "all pieces", func() bool { return len(versions()) == hosts })
		before := versions()
		change(w, "i7", func(ing *networkingv1.Ingress) {
			ing.Annotations = map[string]string{nginxPrefix + "proxy-body-size": "8m"}
		})
		time.Sleep(10 * time.Second)
		written := slices.DeleteFunc(versions(), func(v string) bool { return slices.Contains(before, v) })
		if _, version := w.hostPiece("h7.example.com"); !slices.Equal(written, []string{version}) {
			t.Errorf("pieces with the versions %v were written, and the host's has %s", written, version)
		}
	})
}

func TestHostIsClosedWhileItsGuardHasTooManyHosts(t *testing.T) {
	inWorld(t, func(w *world) {
		w.manage("a")
		create(w, ingressFor("open", "shop", ""))
		answers := func(status int) func() bool {
			return func() bool {
				piece, _ := w.hostPiece("shop")
				return piece != nil && piece.VirtualHosts[0].Routes[0].Status == status
			}
		}
		w.within(10*time.Second, "an open route", answers(0))
		large := ingressFor("large", "shop", "")
		large.Annotations = map[string]string{nginxPrefix + "allowlist-source-range": "10.0.0.0/8"}
		for i := range 500 {
			large.Spec.Rules = slices.Insert(large.Spec.Rules, 0, networkingv1.IngressRule{Host: fmt.Sprint("h", i)})
		}
		create(w, large)
		w.within(10*time.Second, "a closed route", answers(503))
		change(w, "large", func(ing *networkingv1.Ingress) { ing.Spec.Rules = ing.Spec.Rules[:1] })
		w.within(10*time.Second, "the route is open again", answers(0))
	})
}

func TestWarningsEndAlsoUnderAnotherLeader(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		ing := ingressFor("shop", "shop.test", "")
		ing.Annotations = map[string]string{"muster.io/certificate": "unknown", nginxPrefix + "unknown": "x"}
		ing.Spec.TLS = []networkingv1.IngressTLS{{Hosts: []string{"shop.test"}, SecretName: "tls"}}
		create(w, ing)
		w.within(time.Minute, "a refusal", w.ingressTold("shop", "CertificateRefused", ""))
		w.within(time.Minute, "a warning", w.ingressTold("shop", "UnknownAnnotation", ""))
		change(w, "shop", func(ing *networkingv1.Ingress) { delete(ing.Annotations, "muster.io/certificate") })
		w.within(time.Minute, "the refusal's end", w.ingressTold("shop", "Resolved", "CertificateRefused"))
		stop()
		change(w, "shop", func(ing *networkingv1.Ingress) { ing.Annotations = nil })
		w.manage("b")
		w.within(2*time.Minute, "the warning's end", w.ingressTold("shop", "Resolved", "UnknownAnnotation"))
		if w.ingressTold("shop", "Resolved", "InvalidCertificate")() || !w.ingressTold("shop", "InvalidCertificate", "")() {
			t.Error("the Secret is still missing, and no warning stands for it")
		}
	})
}
