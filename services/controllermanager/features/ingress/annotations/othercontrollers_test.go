package annotations_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

func TestGuardsOfOtherControllersFailClosed(t *testing.T) {
	// Each word is KEY or KEY=VALUE; a semicolon joins the annotations of one Ingress.
	for want, all := range map[string]string{
		"host": `traefik.ingress.kubernetes.io/router.tls.options haproxy.org/client-ca haproxy-ingress.github.io/auth-tls-secret
			alb.ingress.kubernetes.io/mutual-authentication appgw.ingress.kubernetes.io/appgw-ssl-profile nginx.org/server-snippets
			nginx.ingress.kubernetes.io/auth-tls-secrets nginx.org/mergeable-ingress-type=master;nginx.org/basic-auth-secret`,
		"ingress": `traefik.ingress.kubernetes.io/router.middlewares traefik.ingress.kubernetes.io/router.entrypoints=websecure,vpn
			traefik.ingress.kubernetes.io/router.pathmatcher=Path ingress.kubernetes.io/allowed-hosts haproxy.org/allow-list haproxy.com/deny-list
			haproxy.org/route-acl haproxy.org/ssl-passthrough=true haproxy-ingress.github.io/waf haproxy-ingress.github.io/config-backend
			haproxy-ingress.github.io/oauth haproxy.router.openshift.io/ip_whitelist konghq.com/plugins konghq.com/methods konghq.com/headers.x-key
			konghq.com/snis konghq.com/override nginx.com/jwt-key nginx.org/policies appprotect.f5.com/app-protect-enable
			alb.ingress.kubernetes.io/scheme=internal alb.ingress.kubernetes.io/inbound-cidrs alb.ingress.kubernetes.io/security-groups
			alb.ingress.kubernetes.io/wafv2-acl-arn alb.ingress.kubernetes.io/conditions.web appgw.ingress.kubernetes.io/use-private-ip=true
			k8s.apisix.apache.org/blocklist-source-range k8s.apisix.apache.org/plugin-config-name k8s.apisix.apache.org/http-allow-methods
			zalando.org/skipper-filter ingress.pomerium.io/policy k8s.ngrok.com/traffic-policy ingress.cilium.io/tls-passthrough=enabled
			hub.traefik.io/access-control-policy zalando.org/aws-load-balancer-scheme=internal nginx.ingress.kubernetes.com/auth-url
			custom.nginx.example/whitelist-source-range`,
		"nothing": `traefik.ingress.kubernetes.io/router.entrypoints=web,websecure traefik.ingress.kubernetes.io/router.tls=true
			traefik.ingress.kubernetes.io/router.tls.certresolver traefik.ingress.kubernetes.io/router.priority haproxy.org/timeout-server
			haproxy.org/ssl-passthrough=false haproxy.org/cors-allow-methods konghq.com/strip-path projectcontour.io/response-timeout
			alb.ingress.kubernetes.io/scheme=internet-facing alb.ingress.kubernetes.io/ssl-policy alb.ingress.kubernetes.io/target-type
			nginx.org/client-max-body-size nginx.org/mergeable-ingress-type=master example.com/author cert-manager.io/cluster-issuer
			alb.ingress.kubernetes.io/auth-type=none zalando.org/aws-load-balancer-scheme=internet-facing ingress.example.com/owner`,
	} {
		for word := range strings.FieldsSeq(all) {
			given := map[string]string{}
			for pair := range strings.SplitSeq(word, ";") {
				key, value, _ := strings.Cut(pair, "=")
				given[key] = value
			}
			got := "nothing"
			if s := annotations.Parse(&networkingv1.Ingress{Annotations: given}, nothing{}, false); s.HostClosed {
				got = "host"
			} else if s.Closed {
				got = "ingress"
			}
			if got != want {
				t.Errorf("%s closes %s, want %s", word, got, want)
			}
		}
	}
}

func TestGuardsOnServices(t *testing.T) {
	for pair, want := range map[string]bool{
		"cloud.google.com/backend-config":                  true,
		"alb.ingress.kubernetes.io/auth-type=oidc":         true,
		"haproxy-ingress.github.io/allowlist-source-range": true,
		"haproxy.org/backend-config-snippet":               true,
		"alb.ingress.kubernetes.io/auth-type=none":         false,
		"cloud.google.com/neg":                             false,
		"konghq.com/client-cert":                           false,
	} {
		key, value, _ := strings.Cut(pair, "=")
		if got := annotations.ServiceGuard(&corev1.Service{Annotations: map[string]string{key: value}}); (got == key) != want {
			t.Errorf("%s: the guard is %q", pair, got)
		}
	}
}

func TestTraefikRoutersWithTLSAreNotServedOverHTTP(t *testing.T) {
	for pair, want := range map[string]bool{"tls=true": true, "entrypoints=websecure": true, "tls=false": false, "entrypoints=web,websecure": false} {
		name, value, _ := strings.Cut(pair, "=")
		if got := annotations.ForcesTLS(map[string]string{"traefik.ingress.kubernetes.io/router." + name: value}); got != want {
			t.Errorf("%s: got %v, want %v", pair, got, want)
		}
	}
}

func TestWrongPrefixCausesAWarning(t *testing.T) {
	for key, warnings := range map[string]int{
		"kubernetes.io/proxy-body-size": 1, "nginx.ingress.kuberentes.io/ssl-redirect": 1,
		"kubernetes.io/ingress.class": 0, "ingress.example.com/owner": 0, "example.com/ssl-redirect": 0,
	} {
		ing := &networkingv1.Ingress{}
		ing.Annotations = map[string]string{key: "1"}
		s := annotations.Parse(ing, nil, true)
		if len(s.Findings) != warnings || s.Closed || (warnings > 0 && !strings.Contains(s.Findings[0].Message, "use "+annotations.Prefix)) {
			t.Errorf("%s: %+v", key, s.Findings)
		}
	}
}
