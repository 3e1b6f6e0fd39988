// Package translate converts Ingresses into proxy configuration. It works on one hostname at a time, so the
// cost of a change does not depend on the number of hosts. It is pure: the controller and `muster ingress
// check` supply the objects.
package translate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// Cluster looks up objects. Missing objects are nil, and callers must not modify the results.
type Cluster interface {
	// Ingresses returns Muster's Ingresses that have the name among their Hosts.
	Ingresses(host string) []*networkingv1.Ingress
	// Overflowing returns Muster's Ingresses that have the name among their Unguarded names.
	Overflowing(host string) []*networkingv1.Ingress
	Service(namespace, name string) *corev1.Service
	Secret(namespace, name string) *corev1.Secret
	ConfigMap(namespace, name string) *corev1.ConfigMap
	// Owner returns the owner in the host's current shard, or "".
	Owner(host string) string
	// Grants returns the rule for other namespaces' backends, or nil if routes may use all backends.
	Grants() *backendgrant.Rule
}

// Finding is a warning or a note for the author of an Ingress.
type Finding struct {
	Ingress *networkingv1.Ingress
	annotations.Finding
}

// member is an Ingress and its share of one host.
type member struct {
	*networkingv1.Ingress
	*annotations.Settings
	share
	// all holds its shares of all hosts.
	all map[string]share
}

// host is the translation of one name.
type host struct {
	name     string
	cluster  Cluster
	owner    string
	members  []*member       // the oldest first
	guards   []*member       // the members with host-wide access rules
	regex    map[string]bool // the namespaces that have regular expressions among its paths
	findings []Finding
	reported map[Finding]bool
	services map[types.NamespacedName]serviceSettings
	verdicts map[destination]verdict
	// overflowing close the routes of the other Ingresses of their namespaces.
	overflowing []*networkingv1.Ingress
}

// Host returns the shard of a hostname, or nil if the name has no Ingress. The empty name stands for rules
// without a host. owner is the owner in the current shard, if there is one.
func Host(name, owner string, cluster Cluster) (*ingressconfig.Shard, []Finding) {
	h := &host{
		name:     name,
		cluster:  cluster,
		regex:    map[string]bool{},
		reported: map[Finding]bool{},
		services: map[types.NamespacedName]serviceSettings{},
		verdicts: map[destination]verdict{},
	}
	all := members(name, cluster)
	if len(all) == 0 {
		return nil, nil
	}
	for _, m := range all {
		for _, f := range m.Findings {
			h.report(m, f)
		}
	}
	h.admit(all, owner)
	h.overflowing = h.findOverflowing()
	sizeBudget := h.sizeBudget()
	h.joinAliased()
	h.guards = slices.DeleteFunc(slices.Clone(h.members), func(m *member) bool { return m.ClientCertificate == nil && !m.HostClosed })
	shard := &ingressconfig.Shard{Frontend: ingressconfig.Frontend{Name: ingressconfig.IngressFrontend}, Owner: h.owner, VirtualHosts: h.vhosts()}
	if err := storable(shard, sizeBudget); err != nil {
		h.failClosed(shard, err)
	}
	return shard, h.findings
}

// members are the Ingresses of a name, the oldest first.
func members(name string, cluster Cluster) []*member {
	var out []*member
	for _, ing := range oldestFirst(cluster.Ingresses(name)) {
		out = append(out, newMember(ing, name, cluster))
	}
	return out
}

func newMember(ing *networkingv1.Ingress, name string, cluster Cluster) *member {
	settings := annotations.Parse(ing, namespaced{cluster, ing.Namespace}, ingressclass.Of(ing) == ingressclass.Nginx)
	all, beyond := shares(ing, settings)
	if len(beyond) > 0 {
		settings.Findings = append(settings.Findings, annotations.Finding{Reason: "TooManyHosts", Message: tooMany(beyond)})
	}
	return &member{ing, settings, all[name], all}
}

func oldestFirst(ingresses []*networkingv1.Ingress) []*networkingv1.Ingress {
	return slices.SortedFunc(slices.Values(ingresses), byAge)
}

func byAge(a, b *networkingv1.Ingress) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
}

func (m *member) key() string { return m.Namespace + "/" + m.Name }

// namespaced prevents annotations from referring to objects in other namespaces.
type namespaced struct {
	cluster   Cluster
	namespace string
}

func (n namespaced) Secret(name string) *corev1.Secret { return n.cluster.Secret(n.namespace, name) }
func (n namespaced) ConfigMap(name string) *corev1.ConfigMap {
	return n.cluster.ConfigMap(n.namespace, name)
}

// vhosts returns the virtual hosts for ports 80 and 443.
func (h *host) vhosts() []ingressconfig.VirtualHost {
	entries := h.entries()
	vhost := ingressconfig.VirtualHost{Host: h.name, OneLabel: strings.HasPrefix(h.name, "*."), Final: true}
	plain, secure := vhost, vhost
	plain.Port, plain.Protocol = 80, ingressconfig.HTTP
	secure.Port, secure.Protocol = 443, ingressconfig.HTTPS
	if stream, passes := h.passthrough(entries); passes {
		secure.Protocol, secure.Stream, secure.Final = ingressconfig.TLS, stream, false
		plain.Routes = h.routes(entries, false, true)
		return []ingressconfig.VirtualHost{plain, secure}
	}
	tls, asked := h.serverTLS()
	plain.Routes = h.routes(entries, false, asked)
	if tls == nil {
		return []ingressconfig.VirtualHost{plain}
	}
	secure.TLS, secure.Routes = tls, h.routes(entries, true, asked)
	return []ingressconfig.VirtualHost{plain, secure}
}

// maxStored is how many bytes one Ingress may have stored for all its hosts together. Servers and
// proxies hold them in memory.
const maxStored = 8 << 20

// sizeBudget returns the shard's size limit in bytes. Each Ingress divides maxStored equally among its hosts.
func (h *host) sizeBudget() (bytes int) {
	for _, m := range h.members {
		bytes = min(bytes+maxStored/max(len(m.all), 1), corev1.MaxSecretSize)
	}
	return bytes
}

// storable first measures one route at a time. Routes share their users and headers in memory, and encoding
// those for thousands of paths would take gigabytes.
func storable(shard *ingressconfig.Shard, sizeBudget int) error {
	size, tooLarge := 0, fmt.Errorf("its routes and certificates take more than %d bytes", sizeBudget)
	for _, vhost := range shard.VirtualHosts {
		for i := range vhost.Routes {
			data, err := json.Marshal(&vhost.Routes[i])
			if err != nil {
				return err
			}
			size += len(data)
			if size > sizeBudget {
				return tooLarge
			}
		}
	}
	_, size, err := shard.Encode()
	if size > sizeBudget {
		return tooLarge
	}
	return err
}

// failClosed makes a shard that cannot be stored return 503. Without a shard, its requests would fall through
// to a wildcard's routes.
func (h *host) failClosed(shard *ingressconfig.Shard, cause error) {
	closed := []ingressconfig.Route{{Source: h.members[0].Route.Source, Status: http.StatusServiceUnavailable}}
	for i := range shard.VirtualHosts {
		if vhost := &shard.VirtualHosts[i]; vhost.Protocol != ingressconfig.TLS {
			vhost.Routes = closed
			if vhost.TLS != nil {
				vhost.TLS = &ingressconfig.ServerTLS{}
			}
		}
	}
	for _, m := range h.members {
		h.reject(m, "HostTooLarge", "%s returns 503 because %v: spread the paths over several hosts, and the hosts over several Ingresses", h, cause)
	}
}

// String names the host in a sentence.
func (h *host) String() string { return cmp.Or(h.name, "the default host") }

func (h *host) report(m *member, f annotations.Finding) {
	if found := (Finding{m.Ingress, f}); !h.reported[found] {
		h.reported[found] = true
		h.findings = append(h.findings, found)
	}
}

// warn records a warning without a cause. Invalid backends have none, because readers check backends themselves.
func (h *host) warn(m *member, reason, format string, args ...any) {
	h.report(m, annotations.Finding{Reason: reason, Message: fmt.Sprintf(format, args...)})
}

// warnMissing warns of a missing object.
func (h *host) warnMissing(m *member, reason, format string, args ...any) {
	h.report(m, annotations.Finding{Reason: reason, Message: fmt.Sprintf(format, args...), Missing: true})
}

// reject warns that requests do not reach a backend.
func (h *host) reject(m *member, reason, format string, args ...any) {
	h.report(m, rejection(reason, format, args...))
}

// rejectMissing is like reject, if the only cause is a missing object.
func (h *host) rejectMissing(m *member, reason, format string, args ...any) {
	f := rejection(reason, format, args...)
	f.Missing = true
	h.report(m, f)
}

func rejection(reason, format string, args ...any) annotations.Finding {
	return annotations.Finding{Reason: reason, Message: fmt.Sprintf(format, args...), Cause: warning.RouteRejected("")}
}
