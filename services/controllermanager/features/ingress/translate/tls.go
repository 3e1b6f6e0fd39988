package translate

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/publicname"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// serverTLS returns the host's TLS configuration, or nil if the host needs no TLS port. asked is set if its
// own Ingresses request TLS. If only a wildcard has TLS, the host still gets a virtual host, or the wildcard
// would receive its requests.
func (h *host) serverTLS() (tls *ingressconfig.ServerTLS, asked bool) {
	tls = &ingressconfig.ServerTLS{}
	var requester *member
	for _, m := range h.members {
		certificates, asks := h.certificates(m)
		if asks && requester == nil && h.owns(m) {
			requester = m
		}
		h.offer(tls, m, certificates)
	}
	inherited, wider := h.inheritCertificates()
	if len(tls.Certificates) == 0 {
		tls.Certificates = inherited
	}
	for _, m := range h.guards {
		if c := m.ClientCertificate; c != nil && !strings.Contains(tls.ClientCAs, c.CAs) {
			// Each route verifies the certificate against its own CAs.
			tls.ClientCAs, tls.ClientOptional = tls.ClientCAs+c.CAs, true
		}
	}
	switch {
	case requester == nil || len(tls.Certificates) > 0:
	case publicname.ExpectsDefault(requester.Ingress, h.name):
		h.noteDefaultCertificate(requester)
	case !h.hasDefaultCertificate():
		h.warnMissing(requester, "NoCertificate", "%s uses an untrusted self-signed certificate until a Secret in spec.tls exists and has a certificate for that host", h)
	}
	if requester == nil && !wider && tls.ClientCAs == "" && !slices.ContainsFunc(h.members, func(m *member) bool { return servesHTTPS(m.Ingress) }) {
		return nil, false
	}
	return tls, requester != nil
}

func (h *host) noteDefaultCertificate(m *member) {
	for _, t := range m.Spec.TLS {
		if t.SecretName != "" && h.listedIn(t, m) {
			h.report(m, annotations.Finding{Reason: "DefaultCertificate", Message: publicname.Notice(h.name, t.SecretName), Note: true})
			return
		}
	}
}

// servesHTTPS reports whether the hosts of an Ingress are served on port 443 even without spec.tls.
func servesHTTPS(ing *networkingv1.Ingress) bool {
	return ingressclass.Of(ing) == ingressclass.Nginx || annotations.ForcesTLS(ing.Annotations)
}

// hasDefaultCertificate reports whether the administrator's default certificate is valid for the host.
func (h *host) hasDefaultCertificate() bool {
	secret := h.cluster.Secret(ingressconfig.Namespace, ingressconfig.DefaultCertificate)
	if secret == nil {
		return false
	}
	_, leaf, err := annotations.KeyPair(secret)
	return err == nil && (h.name == "" || h.fits(leaf))
}

// offer uses m's certificates if the host has none yet. The default host serves many names, so it uses the
// certificates of all members.
func (h *host) offer(tls *ingressconfig.ServerTLS, m *member, certificates []ingressconfig.Certificate) {
	switch {
	case len(certificates) == 0 || slices.Equal(certificates, tls.Certificates):
	case !h.owns(m):
		h.warn(m, "CertificateUnused", "the certificate for %s is chosen by namespace %s: remove the host from spec.tls", h, h.owner)
	case len(tls.Certificates) > 0 && h.name != "":
		h.warn(m, "CertificateUnused", "%s uses the certificate of an older Ingress: name the same Secret in both Ingresses", h)
	default:
		tls.Certificates = append(tls.Certificates, certificates...)
	}
}

// certificates returns m's certificates for the host: from the spec.tls entries that list the host, or else
// from those whose certificate matches it. asks is set if m requests TLS for the host, even without a
// certificate.
func (h *host) certificates(m *member) (certificates []ingressconfig.Certificate, asks bool) {
	listed := slices.ContainsFunc(m.Spec.TLS, func(t networkingv1.IngressTLS) bool { return h.listedIn(t, m) })
	seen := map[string]bool{} // or a small Ingress could have a large Secret copied thousands of times
	for _, t := range m.Spec.TLS {
		if seen[t.SecretName] || (listed && !h.listedIn(t, m)) {
			continue
		}
		seen[t.SecretName] = true
		certificate, leaf := h.keyPair(m, t.SecretName)
		switch {
		case certificate == nil:
			continue
		case h.fits(leaf):
		case !listed, publicname.ExpectsDefault(m.Ingress, h.name): // The issuer has certified only the entry's public hosts.
			continue
		case h.name != "":
			h.report(m, invalidCertificate(t.SecretName, "clients will reject the certificate in the Secret %q, which is not valid for %s", t.SecretName, h))
		}
		certificates = append(certificates, *certificate)
	}
	return certificates, listed || len(certificates) > 0
}

// listedIn reports whether a spec.tls entry applies to the host. An entry without hosts applies to all, and
// the default host gets the hosts that no rule names.
func (h *host) listedIn(t networkingv1.IngressTLS, m *member) bool {
	return len(t.Hosts) == 0 || slices.ContainsFunc(t.Hosts, func(name string) bool {
		if h.name == "" {
			sh, named := m.all[name]
			return !named || sh.alias || sh.redirectTo != ""
		}
		return name == h.name || name == Wider(h.name)[0]
	})
}

func (h *host) fits(leaf *x509.Certificate) bool {
	return slices.Contains(leaf.DNSNames, h.name) || leaf.VerifyHostname(h.name) == nil
}

func (h *host) keyPair(m *member, name string) (*ingressconfig.Certificate, *x509.Certificate) {
	if name == "" {
		return nil, nil
	}
	secret := h.cluster.Secret(m.Namespace, name)
	if secret == nil && publicname.ExpectsDefault(m.Ingress, h.name) {
		return nil, nil
	}
	if secret == nil {
		f := invalidCertificate(name, "the Secret %q in spec.tls does not exist", name)
		f.Missing = true
		h.report(m, f)
		return nil, nil
	}
	certificate, leaf, err := annotations.KeyPair(secret)
	if err != nil {
		h.report(m, invalidCertificate(name, "%v", err))
	}
	return certificate, leaf
}

func invalidCertificate(secret, format string, args ...any) annotations.Finding {
	return annotations.Finding{
		Reason:  "InvalidCertificate",
		Message: fmt.Sprintf(format, args...),
		Cause:   warning.CertificateFailed(secret),
	}
}

// inheritCertificates looks for a certificate in the Ingresses of wider names that are shared with the host's
// owner. For a wildcard, only its owner's Ingresses count, or anyone could substitute a certificate. wider is
// set if a wider name has TLS, whether or not it is shared.
func (h *host) inheritCertificates() (inherited []ingressconfig.Certificate, wider bool) {
	for _, name := range Wider(h.name) {
		if !slices.ContainsFunc(h.cluster.Ingresses(name), Secures) {
			continue
		}
		wider = true
		all := members(name, h.cluster)
		owner := ownerOf(all, h.cluster.Owner(name))
		for _, m := range all {
			if inherited == nil && (name == "" || m.Namespace == owner) && m.sharesWith(h.owner) {
				inherited = h.matchingCertificates(m.Ingress)
			}
		}
	}
	return inherited, wider
}

// matchingCertificates returns the certificates of another host's Ingress that are valid for this host.
func (h *host) matchingCertificates(ing *networkingv1.Ingress) (out []ingressconfig.Certificate) {
	seen := map[string]bool{}
	for _, t := range ing.Spec.TLS {
		if secret := h.cluster.Secret(ing.Namespace, t.SecretName); secret != nil && !seen[t.SecretName] {
			seen[t.SecretName] = true
			if certificate, leaf, err := annotations.KeyPair(secret); err == nil && h.fits(leaf) {
				out = append(out, *certificate)
			}
		}
	}
	return out
}

// Secures reports whether an Ingress may open port 443 for its hosts.
func Secures(ing *networkingv1.Ingress) bool {
	return len(ing.Spec.TLS) > 0 || servesHTTPS(ing) || ing.Annotations[annotations.Prefix+"ssl-passthrough"] != "" || ing.Annotations[annotations.Prefix+"auth-tls-secret"] != ""
}

// passthrough returns the stream of a host with TLS passthrough. The stream is nil, and connections are
// closed, if it would bypass an access rule.
func (h *host) passthrough(entries []*entry) (stream *ingressconfig.Stream, passes bool) {
	var root *entry
	for _, e := range entries {
		if e.Passthrough && h.name != "" && h.owns(e.member) && root == nil && (e.path == "/" || e.path == "") {
			root = e
		}
	}
	for _, e := range entries {
		switch {
		case root == nil && e.Passthrough:
			h.reject(e.member, "InvalidAnnotation", "ssl-passthrough needs a host that belongs to this namespace and has the path /: TLS for %s ends at the proxy", h)
		case root != nil && e.member != root.member:
			h.reject(e.member, "PathTaken", "%s of %s gets no HTTPS requests because the Ingress %s uses ssl-passthrough for the host", e, h, root.key())
		}
	}
	if root == nil {
		return nil, false
	}
	if h.closed(root.member) || h.access(root.member) != nil {
		return nil, true
	}
	backend := ingressconfig.Backend{Weight: 1}
	if service, _ := h.locate(&backend, root, root.ClusterIP); service == nil {
		return nil, true
	}
	return &ingressconfig.Stream{Source: root.Route.Source, Backends: []ingressconfig.Backend{backend}}, true
}
