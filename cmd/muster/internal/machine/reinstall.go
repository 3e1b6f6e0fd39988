package machine

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/machine/departure"
	"github.com/musterhq/muster/cmd/muster/internal/machine/inherit"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/lostvolume"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/text/shell"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

// succession says whom a reinstalled machine succeeds. This computer keeps it in a file until the succession is
// complete, because the cluster must forget the predecessor before the name is free.
type succession struct {
	Name   string         `json:"name"`
	Role   Role           `json:"role"`
	Traits inherit.Traits `json:"traits"`

	// isCertain is true if several facts identify the machine.
	isCertain bool
	lost      lostvolume.Plan
	warnings  []string
}

func (r *run) saveSuccession(m *machine) error {
	file := r.cacheFile("succession", m.Destination)
	content, err := json.Marshal(m.succession)
	if err != nil || file == "" {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return durable.ReplaceFile(file, content, 0o600)
}

// savedSuccession returns the succession that an interrupted run has begun for a machine, or nil.
func (r *run) savedSuccession(m *machine) (s *succession) {
	content, _ := os.ReadFile(r.cacheFile("succession", m.Destination)) // Usually there is no file.
	if json.Unmarshal(content, &s) != nil || s == nil {
		return nil
	}
	if (m.Name != "" && m.Name != s.Name) || (m.member != nil && m.member.Name != s.Name) {
		return nil
	}
	return s
}

// predecessorOf returns the name of the cluster's machine that a blank machine may be. A hostname alone can be a
// distribution's default, and an address alone can be a reused lease.
func (r *run) predecessorOf(m *machine) (name string, isCertain bool) {
	if s := r.savedSuccession(m); s != nil {
		return s.Name, true
	}
	if m.member != nil {
		return "", false
	}
	best := 0
	for _, p := range r.cluster.peers {
		evidence := 0
		for _, matches := range []bool{cmp.Or(m.Name, m.hostname) == p.name, m.has(p.address), login.NameOf(r.access, m.Destination) == p.name} {
			if matches {
				evidence++
			}
		}
		if evidence > best && (m.Name == "" || m.Name == p.name) {
			name, best = p.name, evidence
		}
	}
	return name, best > 1
}

// findSuccessions finds the reinstalled machines, and hides their predecessors from the plan.
func (r *run) findSuccessions(ctx context.Context) error {
	return each(r.machines, func(m *machine) error {
		m.reviewServer(r.cluster)
		if r.client == nil || !r.repairs {
			return nil
		}
		name, isCertain := r.predecessorOf(m)
		saved := r.savedSuccession(m)
		if m.member == nil && isCertain {
			if err := r.awaitDown(ctx, name, m.facts); err != nil {
				return err
			}
		}
		switch {
		case saved != nil:
			m.succession = saved
		case name != "" && !r.cluster.isUp(name, m.facts):
			m.succession = &succession{Name: name, Role: r.cluster.roleOf(name), Traits: inherit.Of(r.cluster.nodes[name])}
		case m.member == nil && !r.cluster.has(cmp.Or(m.Name, m.hostname)):
			return r.planOrphans(ctx, m)
		default:
			return nil
		}
		m.succession.isCertain = isCertain
		return r.planSuccession(ctx, m)
	})
}

// planOrphans plans for the volumes that a new machine's name still has, after an administrator has deleted its Node.
func (r *run) planOrphans(ctx context.Context, m *machine) error {
	name := cmp.Or(m.Name, m.hostname)
	volumes, err := m.missingVolumes(ctx, r, name)
	if err != nil || len(volumes) == 0 || m.Role == Server {
		return err
	}
	m.succession = &succession{Name: name, Role: m.Role, isCertain: login.NameOf(r.access, m.Destination) == name}
	return r.planSuccession(ctx, m)
}

func (r *run) planSuccession(ctx context.Context, m *machine) error {
	s := m.succession
	if m.member == nil && r.cluster.isUp(s.Name, m.facts) {
		return fmt.Errorf("another machine now runs as %s: choose a name with --name", s.Name)
	}
	m.Name = s.Name
	volumes, err := m.missingVolumes(ctx, r, s.Name)
	if err != nil {
		return err
	}
	m.inheritRole(len(volumes) > 0)
	if len(volumes) > 0 && m.Role == Server {
		return fmt.Errorf("%s had local volumes, but would have no node: run `muster machine remove %[1]s` first", s.Name)
	}
	if len(volumes) > 0 {
		if err := r.connectToBackups(ctx); err != nil {
			return err
		}
	}
	s.lost, err = lostvolume.Choose(ctx, r.client, volumes)
	if err == nil && !r.AcceptLoss {
		err = s.lost.Check()
	}
	if err != nil {
		return fmt.Errorf("the machine has lost the data of %s: %w", s.Name, err)
	}
	paths, err := backupclient.HostPaths(ctx, r.client, &backupv1.ListHostPathsRequest{Node: s.Name})
	for _, path := range paths {
		s.warnings = append(s.warnings, fmt.Sprintf("Warning: the host path %s is not restored: see `muster backup host-path restore --help`.", path.GetHostPath()))
	}
	return err
}

// inheritRole gives a blank machine its predecessor's role, unless the user has chosen a role. A server without a Node may
// have had one, which an administrator has deleted: its volumes show that, and so does the default role of init.
func (m *machine) inheritRole(hasVolumes bool) {
	s := m.succession
	switch {
	case !m.hasDefaultRole || m.member != nil:
	case s.Role != Server:
		m.Role = s.Role
	case hasVolumes || m.Role == Both:
		m.Role = Both
	default:
		m.Role = Server
		s.warnings = append(s.warnings, "The cluster has no Node "+s.Name+", so the machine runs no pods. To run pods too, use --role both.")
	}
}

// missingVolumes returns the volumes of a node whose data is not on the machine. An uninstallation keeps that data, and so
// does a separate disk. A volume that waits for its data gets it after the node has joined.
func (m *machine) missingVolumes(ctx context.Context, r *run, node string) ([]*corev1.PersistentVolume, error) {
	volumes, err := lostvolume.On(ctx, r.client, node)
	if err != nil || len(volumes) == 0 {
		return nil, err
	}
	out, err := m.session.Query(ctx, shell.Join("list_volumes", m.dataDir))
	if err != nil {
		return nil, err
	}
	present := strings.Fields(string(out))
	return slices.DeleteFunc(volumes, func(pv *corev1.PersistentVolume) bool {
		_, awaitsData := localvolume.SourceOf(pv)
		return awaitsData || slices.Contains(present, pv.Spec.CSI.VolumeHandle)
	}), nil
}

// withoutPredecessors returns the cluster as it is after the reinstalled machines have freed their names.
func (c clusterState) withoutPredecessors(machines []*machine) clusterState {
	c.peers = slices.DeleteFunc(slices.Clone(c.peers), func(p peer) bool {
		return slices.ContainsFunc(machines, func(m *machine) bool { return m.awaitsSuccession() && m.Name == p.name })
	})
	return c
}

// awaitsSuccession reports whether the machine has not yet taken its predecessor's name.
func (m *machine) awaitsSuccession() bool { return m.member == nil && m.succession != nil }

func (r *run) printRepairs() {
	for _, m := range r.machines {
		if s := m.succession; s != nil {
			title := fmt.Sprintf("%s joins as %s, without the former machine's data. The former identity is revoked.", m.Destination, s.Name)
			r.printPlan(title, slices.Concat(s.lost.Describe(), s.warnings))
		}
	}
}

// confirmRepairs asks if a blank machine may not be the machine that it succeeds, or if always is true.
func (r *run) confirmRepairs(always bool) error {
	r.printRepairs()
	isDoubtful := slices.ContainsFunc(r.machines, func(m *machine) bool { return m.succession != nil && !m.succession.isCertain })
	if isDoubtful {
		_, _ = fmt.Fprintln(r.Out, "If the former machine may still return with its data, give the new machine another name (--name) and address instead.")
	}
	if r.DryRun || (!isDoubtful && !always) {
		return nil
	}
	return r.Confirm()
}

// freeName removes what the cluster has under the name of a machine that must join again.
func (r *run) freeName(ctx context.Context, m *machine) error {
	if m.wasRemoved {
		return r.step(ctx, m, "setting the removed server's data aside", m.stopCommand()+shell.Join("set_server_aside", m.serverDir))
	}
	if m.lostServer && slices.ContainsFunc(r.cluster.peers, func(p peer) bool { return p.name == m.Name && p.server && p.down }) {
		r.say(m, "removing the server that has lost its data")
		return departure.RemoveServer(ctx, r.client, m.Name)
	}
	if m.succession == nil || m.member != nil {
		return nil
	}
	if err := r.saveSuccession(m); err != nil {
		return fmt.Errorf("record the role and the labels of %s: %w", m.Name, err)
	}
	r.say(m, "removing the former machine from the cluster")
	return departure.Forget(ctx, r.client, m.Name, r.Progress)
}

// completeSuccession gives a reinstalled machine its volumes.
func (r *run) completeSuccession(ctx context.Context, m *machine) error {
	s := m.succession
	if s == nil {
		return nil
	}
	if len(s.lost) > 0 {
		r.say(m, "recovering the volumes")
	}
	if err := s.lost.AwaitLoss(ctx, r.client); err != nil {
		return err
	}
	if err := s.lost.Promote(ctx, r.operator()); err != nil {
		return err
	}
	if err := s.lost.Restore(ctx, r.operator()); err != nil {
		return err
	}
	r.gather(ctx, s.lost, m.Name)
	_ = os.Remove(r.cacheFile("succession", m.Destination)) // Another run would find nothing to do.
	return nil
}

// gather moves recovered volumes to a node, unless to is empty.
func (r *run) gather(ctx context.Context, lost lostvolume.Plan, to string) {
	if to == "" {
		return
	}
	if err := lost.Gather(ctx, r.operator(), to); err != nil {
		r.warn(fmt.Sprintf("the volumes are recovered, but not all are on node %s: %v", to, err))
	}
}
