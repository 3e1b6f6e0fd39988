package annotations_test

import (
	"fmt"
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// parseWords parses KEY or KEY=VALUE, joined by semicolons. ~ is ingress-nginx's prefix.
func parseWords(words string) *annotations.Settings {
	ing := &networkingv1.Ingress{}
	ing.Annotations = map[string]string{}
	for pair := range strings.SplitSeq(strings.ReplaceAll(words, "~", annotations.Prefix), ";") {
		key, value, _ := strings.Cut(pair, "=")
		ing.Annotations[key] = value
	}
	return annotations.Parse(ing, nothing{}, false)
}

func TestMisspelledAccessAnnotationsFailClosed(t *testing.T) {
	for want, all := range map[bool]string{
		true: `~auht-url ~atuh-type ~aut-secret ~whitelst-sorce-range ~alowlist-src-range ~denylst-soure-range ~limit-rsp ~limit-conections
			~force-ssl-redirct ~ssl-passthru ~proxy-ssl-verfy ~cors-allow-origins ~use-regexp ~allowed-ips ~ip-restriction ~Limit_RPS ~rate-limits
			ngnix.ingres.kubernetes.io/auth-url ngnix.ingress.kubernetes.io/limit-rps nginx.ingress.kuberentes.io/auht-url nginx.ingress.k8s.io/limit-rps
			nginx.ingress.kubernetes.io.auth-url nginx.ingress.kubernetes.io-auht-url kubernetes.io/whitelist-source-range allowlist-source-range
			muster.io/rate-limit muster.io/limit-rps mustr.io/rate-limits musterio/auth-url muster.io.rate-limits muster.io/request-header-secret
			~limit-rps=10r/s ~limit-rpm=-1 ~limit-connections=many ~force-ssl-redirect=yes ~auth-type=basic;~auth-secret=missing`,
		false: `~limit-rpm= ~force-ssl-redirect= ~proxy-body-sise ~ssl-redirct ~rewrite-targe ~add-base-url ~secure-backends ~cors-allow-header muster.io/compreszion
			muster.io/certificate=a muster.io/certificate-retry author auth example.com/auth-url kubernetes.io/tls-acme kubernetes.io/author
			ingress.kubernetes.io/force-ssl-redirect mustermann.de/rate-limits nginx.ingress.k8s.io/limit-rps=1;~limit-rps=1`,
	} {
		for words := range strings.FieldsSeq(all) {
			if s := parseWords(words); s.Closed != want {
				t.Errorf("%s: closed is %t: %+v", words, s.Closed, s.Findings)
			}
		}
	}
	if s := parseWords("~auht-tls-secret"); !s.HostClosed || !strings.Contains(s.Findings[0].Message, "use "+annotations.Prefix+"auth-tls-secret") {
		t.Errorf("a misspelled annotation for the whole host: %+v", s.Findings)
	}
}

func TestUncheckedSpellingFailsClosed(t *testing.T) {
	var words []string
	for i := range 65 {
		words = append(words, fmt.Sprint("~unknown-", i))
	}
	if parseWords(strings.Join(words[1:], ";")).Closed || !parseWords(strings.Join(words, ";")).Closed {
		t.Error("want 64 unknown annotations open, and 65 closed")
	}
}

func TestInvalidOriginAllowsNoOthers(t *testing.T) {
	s := parseWords("~enable-cors=true;~cors-allow-origin=https://a.example/,https://b.example")
	if got := fmt.Sprint(s.Route.CORS.Origins); got != "[https://b.example]" || len(s.Findings) != 1 {
		t.Errorf("origins %s, findings %+v", got, s.Findings)
	}
}
