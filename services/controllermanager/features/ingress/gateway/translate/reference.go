package translate

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// CAKey is the key of the CA certificates in a ConfigMap or a Secret.
const CAKey = "ca.crt"

// reference identifies an object, with all defaults applied.
type reference struct{ group, kind, namespace, name string }

func (r reference) String() string {
	if r.group != "" && r.group != gatewayv1.GroupName {
		return r.kind + "." + r.group + " " + r.namespace + "/" + r.name
	}
	return r.kind + " " + r.namespace + "/" + r.name
}

func (r reference) isCore(kind string) bool { return r.group == "" && r.kind == kind }

func referenceTo(kind string, obj Object) reference {
	return reference{gatewayv1.GroupName, kind, obj.GetNamespace(), obj.GetName()}
}

// with returns r with its defaults overridden by the fields that are set.
func (r reference) with(group *gatewayv1.Group, kind *gatewayv1.Kind, namespace *gatewayv1.Namespace, name gatewayv1.ObjectName) reference {
	return reference{text(group, r.group), text(kind, r.kind), text(namespace, r.namespace), string(name)}
}

func text[T ~string](written *T, otherwise string) string {
	return string(ptr.Deref(written, T(otherwise)))
}

// permit returns a fault unless from may refer to to. Call it before any lookup, so that a status does not
// reveal what exists in another namespace.
func (t *Translation) permit(from, to reference) *fault {
	isFrom := func(f gatewayv1.ReferenceGrantFrom) bool {
		return string(f.Group) == from.group && string(f.Kind) == from.kind && string(f.Namespace) == from.namespace
	}
	isTo := func(g gatewayv1.ReferenceGrantTo) bool {
		return string(g.Group) == to.group && string(g.Kind) == to.kind && text(g.Name, to.name) == to.name
	}
	if from.namespace == to.namespace || slices.ContainsFunc(t.grants[to.namespace], func(g *gatewayv1.ReferenceGrant) bool {
		return slices.ContainsFunc(g.Spec.From, isFrom) && slices.ContainsFunc(g.Spec.To, isTo)
	}) {
		return nil
	}
	f := faultf(gatewayv1.RouteReasonRefNotPermitted, "%s needs a ReferenceGrant in its namespace for %s in namespace %s", to, from.kind, from.namespace)
	if _, served := t.cluster.Releases["ReferenceGrant"]; !served {
		f.message += "; ReferenceGrants take effect once `muster ingress gateway-api` has installed their v1 CRD"
	}
	return f
}

// certificate loads a certificate chain and its key. invalid is the reason to report if they are unusable.
func (t *Translation) certificate(from reference, ref gatewayv1.SecretObjectReference, invalid string) (parsed, *fault) {
	var none parsed
	to := reference{kind: "Secret", namespace: from.namespace}.with(ref.Group, ref.Kind, ref.Namespace, ref.Name)
	if f := t.permit(from, to); f != nil {
		return none, f
	}
	if !to.isCore("Secret") {
		return none, faultf(invalid, "%s: a certificate must be in a Secret", to)
	}
	secret := t.cluster.Secret(to.namespace, to.name)
	if secret == nil {
		return none, faultf(invalid, "there is no %s", to)
	}
	chain, key := secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]
	pair := t.parse(secret, corev1.TLSCertKey, func() parsed {
		read, err := tls.X509KeyPair(chain, key)
		return parsed{ingressconfig.Certificate{Chain: string(chain), Key: string(key)}, read.Leaf, err}
	})
	if pair.err != nil {
		return none, faultf(invalid, "%s needs a certificate in tls.crt and its key in tls.key: %v", to, pair.err)
	}
	return pair, nil
}

// caBundle returns the CAs that can be loaded, in PEM, and the first fault of the others. wrongKind is the
// reason to report for a reference to an unsupported kind.
func (t *Translation) caBundle(from reference, refs []reference, wrongKind string) (all string, first *fault) {
	for _, to := range refs {
		one, f := t.loadCAs(from, to, wrongKind)
		all, first = all+one, cmp.Or(first, f)
	}
	return all, first
}

func (t *Translation) loadCAs(from, to reference, wrongKind string) (string, *fault) {
	if f := t.permit(from, to); f != nil {
		return "", f
	}
	var cas parsed
	switch {
	case to.isCore("ConfigMap"):
		m := t.cluster.ConfigMap(to.namespace, to.name)
		cas = t.parse(m, CAKey, func() parsed { return parseCAs([]byte(ptr.Deref(m, corev1.ConfigMap{}).Data[CAKey])) })
	case to.isCore("Secret"):
		s := t.cluster.Secret(to.namespace, to.name)
		cas = t.parse(s, CAKey, func() parsed { return parseCAs(ptr.Deref(s, corev1.Secret{}).Data[CAKey]) })
	default:
		return "", faultf(wrongKind, "%s: CA certificates must be in a ConfigMap or a Secret", to)
	}
	if cas.err != nil {
		return "", faultf(gatewayv1.ListenerReasonInvalidCACertificateRef, "there is no %s with certificates in %s", to, CAKey)
	}
	return cas.Chain, nil
}

// parseCAs re-encodes the certificates, so that a private key among them never reaches the proxies.
func parseCAs(data []byte) parsed {
	certificates, err := cert.ParseCertsPEM(data)
	var out []byte
	for _, c := range certificates {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: cert.CertificateBlockType, Bytes: c.Raw})...)
	}
	return parsed{ingressconfig.Certificate{Chain: string(out)}, nil, err}
}

// Parsed caches what was parsed from Secrets and ConfigMaps. Checking one key takes as long as translating
// dozens of routes, so each translation passes the cache to the next.
type Parsed map[field]parsed

// field is a key of an object. A changed object is a new pointer, and so a new field.
type field struct {
	of  Object
	key string
}

type parsed struct {
	ingressconfig.Certificate
	// leaf is set for a chain that has a key.
	leaf *x509.Certificate
	err  error
}

// isFor reports whether a certificate is valid for a host, or for some name under a wildcard.
func (p parsed) isFor(host string) bool {
	return p.leaf.VerifyHostname(host) == nil || (strings.HasPrefix(host, "*") && slices.ContainsFunc(p.leaf.DNSNames, func(name string) bool {
		return covers(host, strings.ToLower(name))
	}))
}

// Parsed returns the cache entries that this translation used.
func (t *Translation) Parsed() Parsed { return t.parsed }

func (t *Translation) parse(of Object, key string, read func() parsed) parsed {
	f := field{of, key}
	p, ok := t.parsed[f]
	if !ok {
		p, ok = t.cluster.Parsed[f]
		if !ok {
			p = read()
		}
		t.parsed[f] = p
	}
	return p
}
