package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/departure"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/text/shell"
)

// leaver is a machine that leaves the cluster.
type leaver struct {
	// Departure is nil until the machine is planned.
	*departure.Departure
	name string
	// isKnown is true if the kubeconfig remembers the machine.
	isKnown bool
	// host is the machine with its data, or a blank machine at its destination. It is nil if SSH reaches neither.
	host *machine
}

func (l *leaver) isInstalled() bool { return l.host != nil && l.host.member != nil }

// disk says what SSH has shown of the machine's data.
func (l *leaver) disk() departure.Disk {
	switch {
	case l.host == nil:
		return departure.DiskUnknown
	case l.isInstalled():
		return departure.DiskIntact
	}
	return departure.DiskErased
}

func (r *run) closeLeavers() {
	for _, l := range r.leavers {
		if l.host != nil {
			l.host.session.Close()
		}
	}
	r.leavers = nil
}

// findLeavers connects to the cluster, and logs in to the machines that leave.
func (r *run) findLeavers(ctx context.Context, arguments []string) error {
	err := r.readCluster(ctx)
	if errors.Is(err, errUnreachable) && r.Via == "" && r.access.Entry != nil {
		if r.connectThroughServers(ctx, slices.Sorted(maps.Keys(r.access.Entry.Members))) == nil {
			err = r.refreshCluster(ctx)
		}
	}
	if err != nil {
		return err
	}
	for _, argument := range arguments {
		l := &leaver{}
		r.leavers = append(r.leavers, l)
		if err := r.findLeaver(ctx, l, argument); err != nil {
			return fmt.Errorf("%s: %w", argument, err)
		}
		if slices.ContainsFunc(r.leavers, func(other *leaver) bool { return other != l && other.name == l.name }) {
			return fmt.Errorf("machine %s is listed twice", l.name)
		}
		if err := r.awaitVerdict(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// awaitVerdict waits if the machine seems to have failed, because the cluster notices that with a delay.
func (r *run) awaitVerdict(ctx context.Context, l *leaver) error {
	hasLostServer := slices.ContainsFunc(r.cluster.peers, func(p peer) bool { return p.name == l.name && p.server && p.down })
	switch {
	case l.host == nil && hasLostServer && r.cluster.nodes[l.name] != nil && nodestate.Ready(r.cluster.nodes[l.name]):
		return r.awaitDown(ctx, l.name, facts{})
	case l.host == nil || l.isInstalled():
		return nil
	}
	if err := l.host.readAddresses(ctx, r.SSH, nil); err != nil {
		return err
	}
	if err := r.awaitDown(ctx, l.name, l.host.facts); err != nil {
		return err
	}
	if r.cluster.isUp(l.name, l.host.facts) {
		return fmt.Errorf("%s has no data of the running machine %s: give that machine's SSH destination", l.host.Destination, l.name)
	}
	return nil
}

// findLeaver resolves a name or an SSH destination. The machine that responds must prove that it is the member.
func (r *run) findLeaver(ctx context.Context, l *leaver, argument string) error {
	l.name = cmp.Or(login.NameOf(r.access, argument), argument)
	if r.cluster.has(argument) {
		l.name = argument
	}
	_, l.isKnown = login.Known(r.access)[l.name]
	isNamed := r.cluster.has(l.name) || (l.isKnown && l.name == argument)
	at, err := login.Find(r.access, l.name, r.cluster.address(l.name))
	if err != nil {
		at = kubeconfig.Login{Destination: argument}
	}
	if _, err := ParseTarget(at.Destination, nil); err != nil {
		return err
	}
	m := &machine{Destination: at.Destination}
	r.say(m, "inspecting")
	client := login.Client(r.SSH, at)
	m.session, err = client.Open(ctx, m.Destination)
	if err != nil {
		r.say(m, err.Error())
		if !isNamed {
			host, _ := client.Resolve(ctx, m.Destination)
			l.name = cmp.Or(r.cluster.nameAt(ctx, host), l.name)
		}
		return context.Cause(ctx)
	}
	l.host = m
	if err := r.becomeRoot(ctx, m); err != nil {
		return err
	}
	if err := m.readMembership(ctx); err != nil {
		return err
	}
	return r.identifyLeaver(ctx, l, isNamed)
}

func (r *run) identifyLeaver(ctx context.Context, l *leaver, isNamed bool) error {
	m := l.host
	switch {
	case m.member == nil && !isNamed:
		host, _ := r.SSH.Resolve(ctx, m.Destination)
		l.name = cmp.Or(r.cluster.nameAt(ctx, host), l.name)
	case m.member == nil:
	case m.member.ClusterID == r.cluster.id && (!isNamed || m.member.Name == l.name):
		l.name = m.member.Name
	case !isNamed:
		return errors.New("the machine belongs to another cluster: check the current context")
	default:
		r.say(m, "this is now another machine, which will not be changed")
		m.session.Close()
		l.host = nil
	}
	return nil
}

// readMembership is the part of an inspection that needs no release files.
func (m *machine) readMembership(ctx context.Context) error {
	out, err := m.session.Query(ctx, "print_membership")
	if err != nil {
		return err
	}
	values := parseFacts(out)
	m.dataDir = values["data_dir"]
	m.Role = Role(values["role"])
	if values["file"] == "" {
		return nil
	}
	return m.queryJSON(ctx, "read the membership", shell.Join("cat", values["file"]), &m.member)
}

// nameAt returns the name of the only machine that has a host's address, or "".
func (c clusterState) nameAt(ctx context.Context, host string) string {
	addresses, _ := net.DefaultResolver.LookupHost(ctx, host) // Only a jump host may know the name.
	names := map[string]bool{}
	name := ""
	for _, p := range c.peers {
		if slices.Contains(addresses, p.address.String()) {
			name = p.name
			names[name] = true
		}
	}
	if len(names) > 1 {
		return ""
	}
	return name
}

// uninstall keeps the directory of the volumes, which may have snapshots and deleted data.
func (r *run) uninstall(ctx context.Context, l *leaver) error {
	if !l.isInstalled() {
		return nil
	}
	l.host.Name = l.name
	return r.step(ctx, l.host, "uninstalling", shell.Join("uninstall", l.host.dataDir))
}

// connectThroughServers opens a tunnel to the API of the first of the named servers that SSH reaches.
func (r *run) connectThroughServers(ctx context.Context, names []string) error {
	err := errUnreachable
	for _, name := range names {
		at, known := login.Known(r.access)[name]
		for _, m := range r.machines {
			if m.Name == name {
				at, known = kubeconfig.Login{Destination: m.Destination}, true
			}
		}
		if known && err != nil {
			err = r.connectThrough(ctx, at, ownAPI())
		}
	}
	return err
}
