// Package issuer configures ACME servers (RFC 8555) and orders certificates from them, using acmez.
package issuer

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/mail"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/publicname"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/acme/dns01"
)

// An issuer is configured by the Secret in Namespace that is named Prefix plus the issuer's name. Only
// administrators can write there, so other users cannot choose an address that the servers call.
const (
	Namespace = metav1.NamespaceSystem
	Prefix    = "acme-issuer-"
)

// defaultPerNamespace is a third of the burst of orders that Let's Encrypt allows an account.
const defaultPerNamespace = 100

// builtIn are the directories of the issuers that need no Secret.
var builtIn = map[string]string{
	publicname.LetsEncrypt:        "https://acme-v02.api.letsencrypt.org/directory",
	publicname.LetsEncryptStaging: "https://acme-staging-v02.api.letsencrypt.org/directory",
}

// Issuer is the configuration of an ACME server.
type Issuer struct {
	Name, Directory string
	// Email is the account's contact, and Profile the kind of certificate; either may be empty.
	Email, Profile string
	// CAs verify the server's own certificate; nil uses the system roots.
	CAs *x509.CertPool
	// KeyID and MACKey are the external account binding (EAB).
	KeyID, MACKey string
	// PerNamespace is the maximum number of certificates in a namespace. It applies only to new certificates.
	PerNamespace int
	// DNS is nil unless the issuer uses DNS-01 challenges.
	DNS *dns01.Config
	// Version changes with the configuration.
	Version string

	namespaces []string // nil allows all
}

// settings parse the keys of an issuer's Secret. Users see the errors, so errors must not contain values.
var settings = map[string]func(*Issuer, string) error{
	"directory": func(i *Issuer, v string) error {
		i.Directory = v
		u, err := url.Parse(v)
		return need(err == nil && u.Scheme == "https" && u.Host != "" && u.User == nil, "a URL that begins with https://")
	},
	"email": func(i *Issuer, v string) error {
		i.Email = v
		a, err := mail.ParseAddress(v)
		return need(err == nil && a.Address == v, "a single email address, such as ops@example.com")
	},
	"ca.crt": func(i *Issuer, v string) error {
		i.CAs = x509.NewCertPool()
		return need(i.CAs.AppendCertsFromPEM([]byte(v)), "PEM-encoded certificates")
	},
	"eab-key-id": func(i *Issuer, v string) error { i.KeyID = v; return nil },
	"eab-hmac-key": func(i *Issuer, v string) error {
		// Issuers provide the key in either base64 alphabet, with or without padding.
		i.MACKey = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(v)
		_, err := base64.RawURLEncoding.DecodeString(i.MACKey)
		return need(err == nil, "base64-encoded, as provided by the issuer")
	},
	"profile": func(i *Issuer, v string) error { i.Profile = v; return nil },
	"certificates-per-namespace": func(i *Issuer, v string) (err error) {
		i.PerNamespace, err = strconv.Atoi(v)
		return need(err == nil && i.PerNamespace > 0, "a number greater than 0")
	},
	"namespaces": func(i *Issuer, v string) error {
		i.namespaces = append([]string{}, strings.Fields(strings.ReplaceAll(v, ",", " "))...)
		return nil
	},
}

func need(ok bool, what string) error {
	if ok {
		return nil
	}
	return errors.New("must be " + what)
}

// Load returns the named issuer. secret is nil if the issuer has no Secret.
func Load(name string, secret *corev1.Secret) (*Issuer, error) {
	i := &Issuer{Name: name, Directory: builtIn[name], PerNamespace: defaultPerNamespace}
	if secret == nil && i.Directory == "" {
		return nil, fmt.Errorf("there is no issuer %q: use letsencrypt or letsencrypt-staging, or ask an administrator to configure the issuer in %s", name, i.where())
	}
	if secret != nil {
		if err := i.read(secret.Data); err != nil {
			return nil, fmt.Errorf("an administrator must fix %s: %w", i.where(), err)
		}
	}
	return i, nil
}

// For returns the named issuer if the namespace may use it.
func For(namespace, name string, secret *corev1.Secret) (*Issuer, error) {
	i, err := Load(name, secret)
	if err == nil && i.namespaces != nil && !slices.Contains(i.namespaces, namespace) {
		return nil, fmt.Errorf("issuer %s is not allowed in namespace %s: an administrator can add the namespace to the namespaces key of %s", name, namespace, i.where())
	}
	return i, err
}

func (i *Issuer) where() string { return "Secret " + Namespace + "/" + Prefix + i.Name }

// Trusts reports whether a namespace may get certificates for every name in the issuer's zones.
func (i *Issuer) Trusts(namespace string) bool {
	return i.DNS != nil && slices.Contains(i.DNS.WildcardNamespaces, namespace)
}

// ErrPrivateName is why a public CA never gets an order for a private hostname.
var ErrPrivateName = errors.New("no public CA certifies a private name: store a certificate in the Secret, or use an issuer with a private CA")

// CheckHost returns why the issuer does not serve a host for a namespace, or nil.
func (i *Issuer) CheckHost(namespace, host string) error {
	switch wildcard := strings.HasPrefix(host, "*."); {
	case publicname.IsPublicDirectory(i.Directory) && publicname.IsPrivate(host):
		return ErrPrivateName
	case i.DNS == nil && wildcard:
		return fmt.Errorf("wildcard certificates require a DNS-01 challenge, and issuer %s uses HTTP-01: list each hostname, or use an issuer that has a dns-provider", i.Name)
	case i.DNS != nil && !i.DNS.Serves(host):
		return fmt.Errorf("the host is outside the zones of issuer %s: use another issuer, or ask an administrator to add the domain to the zones key of %s", i.Name, i.where())
	case wildcard && !i.Trusts(namespace):
		return fmt.Errorf("a wildcard is also valid for the hosts of other namespaces: list each hostname, or ask an administrator to add namespace %s to the wildcard-namespaces key of %s", namespace, i.where())
	}
	return nil
}

func (i *Issuer) read(data map[string][]byte) error {
	sum := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(data)) {
		if set := settings[key]; set != nil {
			if err := set(i, strings.TrimSpace(string(data[key]))); err != nil {
				return fmt.Errorf("%s %w", key, err)
			}
		} else if !slices.Contains(dns01.Keys(), key) {
			return fmt.Errorf("unknown key %s: valid keys are %s", key, strings.Join(append(slices.Sorted(maps.Keys(settings)), dns01.Keys()...), ", "))
		}
		sum.Write(fmt.Appendf(nil, "%q%q", key, data[key]))
	}
	i.Version = fmt.Sprintf("%x", sum.Sum(nil))
	switch {
	case i.Directory == "":
		return errors.New("the directory key (the URL of the ACME server) is missing")
	case (i.KeyID == "") != (i.MACKey == ""):
		return errors.New("eab-key-id and eab-hmac-key must be set together")
	}
	return i.readDNS(data)
}

// readDNS requires a list of namespaces, because a DNS-01 challenge proves nothing about who requested it.
func (i *Issuer) readDNS(data map[string][]byte) (err error) {
	if i.DNS, err = dns01.Parse(data); i.DNS == nil {
		return err
	}
	if i.namespaces == nil {
		return errors.New("an issuer with a dns-provider requires the key namespaces")
	}
	if slices.ContainsFunc(i.DNS.WildcardNamespaces, func(namespace string) bool { return !slices.Contains(i.namespaces, namespace) }) {
		return errors.New("every namespace in wildcard-namespaces must also be in namespaces")
	}
	return nil
}
