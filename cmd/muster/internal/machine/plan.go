package machine

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/settings"
)

// maxClockOffset is how far certificates are backdated at least.
const maxClockOffset = 5 * time.Minute

// peer is a server or a node.
type peer struct {
	name              string
	address, external netip.Addr
	server, healthy   bool
	// down is true if the cluster cannot reach the server or the node.
	down bool
}

// clusterState describes the cluster before the command. It is empty for a new cluster.
type clusterState struct {
	id    string
	level uint32
	nodes map[string]*corev1.Node
	// peers has the servers first. A machine with both roles appears twice.
	peers    []peer
	versions []string
	// hasNodes is true if the nodes have settled the overlay.
	hasNodes, wireGuard bool
}

func (c clusterState) has(name string) bool {
	return slices.ContainsFunc(c.peers, func(p peer) bool { return p.name == name })
}

// isUp reports whether a machine's server or node may be running. blank has the facts of a machine without Muster. That
// machine responds at its addresses, so the cluster reports a node there as NotReady, and not as unreachable.
func (c clusterState) isUp(name string, blank facts) bool {
	return slices.ContainsFunc(c.peers, func(p peer) bool {
		isErased := !p.server && blank.has(p.address) && !nodestate.Ready(c.nodes[p.name])
		return p.name == name && !p.down && !isErased
	})
}

// roleOf returns the role of a machine, or "" if the cluster has no such machine.
func (c clusterState) roleOf(name string) (role Role) {
	for _, p := range c.peers {
		switch {
		case p.name != name:
		case p.server:
			role = Server
		case role == Server:
			role = Both
		default:
			role = Node
		}
	}
	return role
}

func (c clusterState) checkVersion(version string) error {
	if len(c.versions) == 0 || slices.Contains(c.versions, version) {
		return nil
	}
	return fmt.Errorf("the cluster runs Muster %q, but the packages are %q: give the cluster's release files with --from, or upgrade the cluster first",
		c.versions[0], version)
}

// plan chooses the machines' names, addresses and settings. It does no I/O.
type plan struct {
	cluster  clusterState
	machines []*machine
	// hasOverlaySetting is true if the cluster tells its nodes the overlay. setOverlay is the value that --set stores, or empty.
	hasOverlaySetting bool
	setOverlay        string
	// overlay is the overlay that the new nodes will use.
	overlay string
	// server is the first server.
	server   peer
	warnings []string
}

func (p *plan) decide() error {
	if len(p.cluster.peers) > 0 {
		p.server = p.cluster.peers[0]
	}
	if err := each(p.machines, p.identify); err != nil {
		return err
	}
	if err := p.chooseOverlay(); err != nil {
		return err
	}
	return each(p.machines, func(m *machine) error {
		m.configure(p.overlayForFiles(), p.server)
		if m.running && !m.restarts && len(m.Settings) > 0 {
			p.warnings = append(p.warnings, m.Name+" is already running, so a changed setting applies only after you restart its service")
		}
		if m.member != nil {
			return nil
		}
		return cmp.Or(p.checkUnique(m), p.checkNetwork(m))
	})
}

// identify chooses a machine's name and addresses.
func (p *plan) identify(m *machine) error {
	if m.member != nil {
		if m.member.ClusterID != p.cluster.id {
			return p.otherCluster(m)
		}
		if m.Name != "" && m.Name != m.member.Name {
			return fmt.Errorf("the machine has already joined as %q, and cannot be renamed", m.member.Name)
		}
		m.Name = m.member.Name
	}
	name := cmp.Or(m.Name, m.hostname)
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return fmt.Errorf("%q is not a valid name: choose a lowercase DNS name with --name, or write %s,name=NAME", name, m.Destination)
	}
	m.Name = name
	if m.clockOffset.Abs() > maxClockOffset {
		return fmt.Errorf("its clock differs from this computer's by %s: correct the clock, for example with `timedatectl set-ntp true`",
			m.clockOffset.Abs().Round(time.Second))
	}
	if err := m.chooseAddress(p.machines, p.cluster.peers, p.server.address); err != nil {
		return err
	}
	// A node needs no inbound connections, and its router may forward only SSH.
	if m.Role != Node && m.member == nil && m.translated.IsValid() {
		m.setDefault(externalIPKey, m.translated.String())
	}
	if p.server.name == "" {
		p.server = m.peer()
	}
	return nil
}

func (p *plan) otherCluster(m *machine) error {
	const rejoin = "the machine belongs to another cluster. After a restore, keep its data and rejoin it with a token: see docs/how-to/restore-cluster.md. "
	switch {
	case m.isServer():
		return errors.New(rejoin + "Otherwise omit it, or take it out of that cluster with `muster machine remove` and that cluster's context")
	case p.cluster.id == "":
		return errors.New(rejoin + "If that cluster still has a server, list the server too. If it has lost all servers, omit this machine, and " + restoreAdvice)
	}
	return errors.New(rejoin + "Otherwise omit it, or run `muster leave` or `muster uninstall` there first, which deletes its pods")
}

func (m *machine) peer() peer {
	external, _ := netip.ParseAddr(m.Settings[externalIPKey]) // The key is optional.
	return peer{name: m.Name, address: m.subnet.Addr(), external: external, server: m.Role != Node}
}

func (m *machine) setDefault(key, value string) { m.Settings[key] = cmp.Or(m.Settings[key], value) }

// isRemote reports whether a machine is outside the first server's network. A VPN's addresses have no subnet.
func (p *plan) isRemote(m *machine) bool {
	onVPN := m.subnet.IsSingleIP() && !isPublic(m.subnet.Addr()) && !isPublic(p.server.address)
	return !m.subnet.Contains(p.server.address) && !onVPN
}

// chooseOverlay sets p.overlay.
func (p *plan) chooseOverlay() error {
	chosen := p.setOverlay
	for _, m := range p.machines {
		own := m.Settings[settings.Overlay]
		chosen = cmp.Or(chosen, own)
		if own != "" && (own != chosen || !slices.Contains(clusternetwork.Overlays(), own)) {
			return fmt.Errorf("overlay %q: choose wireguard, vxlan or routes, and the same for all machines", own)
		}
	}
	inUse := clusternetwork.OverlayWireGuard
	if p.cluster.hasNodes && !p.cluster.wireGuard {
		inUse = "" // It is not encrypted.
	}
	p.overlay = cmp.Or(chosen, inUse)
	if p.cluster.hasNodes && p.setOverlay == "" && p.isEncrypted() != p.cluster.wireGuard {
		return fmt.Errorf("the cluster's nodes do not use the overlay %s: omit the setting, or run `muster settings set overlay=%[1]s` first", chosen)
	}
	return nil
}

func (p *plan) isEncrypted() bool { return p.overlay == clusternetwork.OverlayWireGuard }

// overlayForFiles returns the overlay for the machines' configuration files, or "" if the cluster's setting suffices.
func (p *plan) overlayForFiles() string {
	isChosen := slices.ContainsFunc(p.machines, func(m *machine) bool { return m.Settings[settings.Overlay] != "" })
	if p.hasOverlaySetting && !isChosen {
		return ""
	}
	return p.overlay
}

// configure adds the plan to a machine's settings. A member gets only what the user has chosen.
func (m *machine) configure(overlay string, server peer) {
	addressKey := "advertise-address"
	switch m.Role {
	case Node:
		addressKey = "node-ip"
	case Server:
		overlay = ""
		delete(m.Settings, settings.Overlay)
	}
	if m.Address.IsValid() {
		m.setDefault(addressKey, m.Address.String())
	}
	if m.member != nil {
		return
	}
	m.Settings["name"] = m.Name
	if overlay != "" && m.Settings["cni-conf-dir"] == "" {
		m.Settings[settings.Overlay] = overlay
	}
	if !m.detectsAddress(server) {
		m.setDefault(addressKey, m.subnet.Addr().String())
	}
}

// detectsAddress reports whether the service would choose the planned address: the source of its route to the servers, or
// of its default route. Any other address is configured, and the service replaces it only within its subnet.
func (m *machine) detectsAddress(server peer) bool {
	address := m.subnet.Addr()
	sameFamily := prefer(m.addresses, func(p netip.Prefix) bool { return p.Addr().Is6() == address.Is6() })
	if server.name == m.Name {
		return address.Is4() && (len(sameFamily) == 1 || address == m.defaultSource)
	}
	direct := prefer(sameFamily, func(p netip.Prefix) bool { return p.Contains(server.address) })
	return len(direct) == 1 && direct[0] == m.subnet
}

func (p *plan) checkUnique(m *machine) error {
	others := slices.Clone(p.cluster.peers)
	for _, other := range p.machines {
		if other != m {
			others = append(others, other.peer())
		}
	}
	// Nodes behind different NATs may have the same private address.
	mayShare := m.Role == Node && p.isEncrypted() && p.isRemote(m)
	for _, other := range others {
		if other.name == m.Name {
			return fmt.Errorf("another machine is also named %s: choose a name with --name, or write %s,name=NAME. "+
				"To replace that machine, see `muster machine replace --help`", m.Name, m.Destination)
		}
		switch {
		case other.address != m.subnet.Addr() || (mayShare && !other.server):
		case p.cluster.has(other.name) && !p.cluster.isUp(other.name, m.facts):
			return fmt.Errorf("the failed machine %q also has the address %s: to take its name, role and volumes, omit the name. "+
				"To use another name, run `muster machine remove %[1]s` first", other.name, other.address)
		default:
			return fmt.Errorf("machine %q also has the address %s: choose an address with --address, or write %s,address=IP",
				other.name, other.address, m.Destination)
		}
	}
	return nil
}

func (p *plan) checkNetwork(m *machine) error {
	const remedy = "run `muster settings set overlay=wireguard` first; see docs/how-to/nodes-behind-nat.md"
	address := m.subnet.Addr()
	crossesNAT := isPublic(address) != isPublic(p.server.address)
	switch {
	case m.Role != Node && crossesNAT && !m.Address.IsValid():
		return fmt.Errorf("servers must reach each other directly, but only one of %s and %s is public: write %s,role=node, or confirm a routed address with --address",
			address, p.server.address, m.Destination)
	case m.Role == Server || p.isEncrypted() || m.Settings["cni-conf-dir"] != "":
	case crossesNAT && !m.Address.IsValid():
		return fmt.Errorf("NAT seems to separate %s from the server %s, which needs WireGuard: confirm a routed address with --address, or %s",
			address, p.server.address, remedy)
	case isPublic(address):
		p.warnings = append(p.warnings, m.Name+"'s pod traffic crosses a public network unencrypted, because the cluster does not use WireGuard")
	case p.isRemote(m):
		p.warnings = append(p.warnings, m.Name+" is not in the first server's subnet. If it is behind NAT, "+remedy)
	}
	return nil
}

// row returns the machine's line in the table of the plan.
func (m *machine) row() string {
	state := "new"
	if m.member != nil {
		state = "member"
	} else if m.succession != nil {
		state = "reinstalled"
	}
	return strings.Join([]string{m.Destination, m.Name, string(m.Role), m.subnet.Addr().String(), m.architecture, state, strings.Join(m.pairs(), " ")}, "\t")
}
