package translate

import (
	"slices"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// admit determines the host's owner and the Ingresses that may use the host. The owning namespace keeps the
// host, or anyone could take it by adding it to an older Ingress. The default host has no owner.
func (h *host) admit(all []*member, owner string) {
	if h.name == "" {
		h.members = all
		return
	}
	owner = ownerOf(all, owner)
	h.owner = owner
	exclusive := slices.ContainsFunc(all, isDashboard)
	for _, m := range all {
		if exclusive && !isDashboard(m) {
			h.reject(m, "HostTaken", "%s is the hostname of the dashboard, and is not served from any other Ingress", h)
			continue
		}
		if slices.ContainsFunc(all, func(o *member) bool { return o.Namespace == owner && o.sharesWith(m.Namespace) }) {
			h.members = append(h.members, m)
			continue
		}
		h.reject(m, "HostTaken", "%s belongs to namespace %s and is not served from this namespace: to share the host, annotate one of its Ingresses in that namespace with %s: %s",
			h, owner, annotations.ShareHosts, m.Namespace)
	}
	h.warnWildcard()
}

// ownerOf returns the namespace that owns a host with these Ingresses, given its previous owner.
func ownerOf(all []*member, was string) string {
	if slices.ContainsFunc(all, isDashboard) {
		return ingressconfig.DashboardNamespace
	}
	if slices.ContainsFunc(all, func(m *member) bool { return m.Namespace == was }) {
		return was
	}
	return all[max(0, slices.IndexFunc(all, func(m *member) bool { return m.Canary == nil }))].Namespace
}

func isDashboard(m *member) bool {
	return m.Namespace == ingressconfig.DashboardNamespace && m.Name == ingressconfig.DashboardIngress
}

func (m *member) sharesWith(namespace string) bool {
	return m.Namespace == namespace || slices.Contains(m.SharedWith, namespace) || slices.Contains(m.SharedWith, "*")
}

// warnWildcard warns the Ingresses of a wildcard that another namespace owns one of its names. Kubernetes
// specifies that the exact name wins.
func (h *host) warnWildcard() {
	wildcard := Wider(h.name)[0]
	if wildcard == "" {
		return
	}
	for _, m := range members(wildcard, h.cluster) {
		if !m.sharesWith(h.owner) && (len(m.paths) > 0 || m.Spec.DefaultBackend != nil) {
			h.reject(m, "HostTaken", "%s does not get the requests for %s, which belongs to namespace %s: if this is intended, add the annotation %s: %s",
				wildcard, h, h.owner, annotations.ShareHosts, h.owner)
		}
	}
}

// decides reports whether m's host-wide settings apply to the routes of other. The owner's settings apply to
// all routes, and the settings of any other Ingress apply within its namespace.
func (h *host) decides(m, other *member) bool {
	return m.Canary == nil && (m.Namespace == h.owner || m.Namespace == other.Namespace)
}

// owns reports whether m may configure connections to the host.
func (h *host) owns(m *member) bool { return h.name == "" || m.Namespace == h.owner }
