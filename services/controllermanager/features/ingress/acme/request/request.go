// Package request parses the certificate requests of Ingresses, Gateways and ListenerSets.
package request

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

const (
	// Key is the annotation, or the TLS option of a listener, that names an issuer.
	Key = ingressconfig.CertificateKey
	// RetryKey is the annotation that ends the backoff after a failure whenever its value changes.
	RetryKey = ingressconfig.RetryKey

	// maxHosts is the limit of Let's Encrypt for one certificate.
	maxHosts = 100
)

// certManagerKeys are the annotations that make cert-manager write an object's Secrets.
var certManagerKeys = []string{"cert-manager.io/cluster-issuer", "cert-manager.io/issuer", "kubernetes.io/tls-acme"}

// Object is an Ingress, a Gateway or a ListenerSet.
type Object interface {
	runtime.Object
	metav1.Object
}

// Requester is an object and the certificates that it requests.
type Requester struct {
	Kind   string
	Object Object
	// Frontend serves the object's hosts.
	Frontend string
	Entries  []Entry
	// Rejections explain the requests that cannot be met, with remedies.
	Rejections []string
}

// Entry requests a certificate for some hosts. Entries with the same Secret are merged.
type Entry struct {
	Secret, Issuer string
	Hosts          []string
}

// Secrets returns the names of the requested Secrets, without duplicates.
func (a *Requester) Secrets() []string {
	var names []string
	for _, e := range a.Entries {
		names = append(names, e.Secret)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// WithCertManager returns the requests that remain for Muster if the object also has a cert-manager
// annotation. Muster never acts on such an annotation, because it names an issuer that Muster does not know.
func (a Requester) WithCertManager(certManager bool) *Requester {
	a.Rejections = slices.Clip(a.Rejections)
	switch key := certManagerKey(a.Object); {
	case key == "":
	case certManager && len(a.Entries) > 0:
		a.Entries = nil
		a.reject("%s is ignored because cert-manager is installed and acts on %s: remove one of the two annotations", Key, key)
	case !certManager && len(a.Entries) == 0 && len(a.Rejections) == 0:
		a.reject("the annotation %s has no effect because cert-manager is not installed: to get a certificate from Muster, set %s: letsencrypt", key, Key)
	}
	return &a
}

func certManagerKey(o Object) string {
	for _, key := range certManagerKeys {
		if value := o.GetAnnotations()[key]; value != "" && value != "false" {
			return key
		}
	}
	return ""
}

func (a *Requester) reject(format string, args ...any) {
	a.Rejections = append(a.Rejections, fmt.Sprintf(format, args...))
}

// add adds the valid part of an entry. where locates the entry in the object.
func (a *Requester) add(where string, e Entry) {
	if len(validation.IsDNS1123Label(e.Issuer)) > 0 {
		a.reject("%s: %s is %.70q, but must be the name of an issuer, such as letsencrypt", where, Key, e.Issuer)
		return
	}
	if len(validation.IsDNS1123Subdomain(e.Secret)) > 0 {
		a.reject("%s gets no certificate: specify the name of a Secret to store it in", where)
		return
	}
	if len(e.Hosts) == 0 {
		a.reject("%s gets no certificate: specify a hostname", where)
	}
	e.Hosts = slices.DeleteFunc(slices.Clone(e.Hosts), func(host string) bool {
		why := invalidHost(host)
		if why != "" {
			a.reject("%s: %.260q gets no certificate: %s", where, host, why)
		}
		return why != ""
	})
	if len(e.Hosts) > 0 {
		a.Entries = append(a.Entries, e)
	}
}

func invalidHost(host string) string {
	host = strings.TrimPrefix(host, "*.")
	if _, err := netip.ParseAddr(host); err == nil || len(validation.IsDNS1123Subdomain(host)) > 0 {
		return "use a lowercase DNS name"
	}
	return ""
}

// Certificate is the merged request for one Secret.
type Certificate struct {
	Issuer string
	// Frontends lists the frontends of each host, sorted.
	Frontends map[string][]string
	// Retry concatenates the objects' RetryKey values.
	Retry string
	// Objects are the objects that get the certificate.
	Objects []Object
	// Rejections explain why an object does not get all that it requested.
	Rejections map[Object]string
}

// Merge combines the requests of one namespace for a Secret, or returns nil if there are none. The oldest
// object wins a conflict.
func Merge(secret string, requesters []*Requester) *Certificate {
	c := &Certificate{Frontends: map[string][]string{}, Rejections: map[Object]string{}}
	for _, a := range slices.SortedFunc(slices.Values(requesters), byAge) {
		for _, e := range a.Entries {
			if e.Secret == secret {
				c.add(a, e)
			}
		}
	}
	if c.Issuer == "" {
		return nil
	}
	return c
}

func (c *Certificate) add(a *Requester, e Entry) {
	c.Issuer = cmp.Or(c.Issuer, e.Issuer)
	if e.Issuer != c.Issuer {
		c.Rejections[a.Object] = fmt.Sprintf("it is already requested from issuer %s: use the same issuer, or another Secret", c.Issuer)
		return
	}
	if !slices.Contains(c.Objects, a.Object) {
		c.Objects = append(c.Objects, a.Object)
		c.Retry += a.Object.GetAnnotations()[RetryKey]
	}
	for _, host := range e.Hosts {
		if c.Frontends[host] == nil && len(c.Frontends) == maxHosts {
			c.Rejections[a.Object] = fmt.Sprintf("a certificate can have at most %d hosts: use another Secret for the rest", maxHosts)
			continue
		}
		c.Frontends[host] = slices.Compact(slices.Sorted(slices.Values(append(c.Frontends[host], a.Frontend))))
	}
}

// Hosts returns the names to order, sorted. It omits the hosts that one of the wildcards covers, because
// Let's Encrypt rejects an order with redundant names.
func (c *Certificate) Hosts() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Frontends)), func(host string) bool {
		label, parent, _ := strings.Cut(host, ".")
		return label != "*" && c.Frontends["*."+parent] != nil
	})
}

func byAge(a, b *Requester) int {
	return cmp.Or(a.Object.GetCreationTimestamp().Compare(b.Object.GetCreationTimestamp().Time),
		cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Object.GetName(), b.Object.GetName()))
}
