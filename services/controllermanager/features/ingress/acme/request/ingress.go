package request

import (
	"fmt"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// OfIngress returns an Ingress's certificate requests regardless of its class, or nil if it has no
// certificate annotations.
func OfIngress(ing *networkingv1.Ingress) *Requester {
	issuer, asks := ing.Annotations[Key]
	if !asks && certManagerKey(ing) == "" {
		return nil
	}
	a := &Requester{Kind: "Ingress", Object: ing, Frontend: ingressconfig.IngressFrontend}
	if !asks {
		return a
	}
	if len(ing.Spec.TLS) == 0 {
		a.reject("%s needs an entry in spec.tls, with hosts and a secretName", Key)
	}
	for i, tls := range ing.Spec.TLS {
		a.add(fmt.Sprintf("spec.tls[%d]", i), Entry{Secret: tls.SecretName, Issuer: issuer, Hosts: tls.Hosts})
	}
	return a
}
