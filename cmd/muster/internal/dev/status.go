package dev

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/text/columns"
)

// Report is the state of a cluster's processes and the readiness of its members.
type Report struct {
	Name       string         `json:"name"`
	Kubeconfig string         `json:"kubeconfig"`
	Members    []MemberReport `json:"members"`
	// Unknown is why the nodes' readiness could not be read.
	Unknown string `json:"unknown,omitempty"`

	startAgain string
}

// MemberReport is the state of one server, node or balancer.
type MemberReport struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	// Cable is the state of the member's network link, "in" or "cut"; empty for the balancer.
	Cable string `json:"cable,omitempty"`
	// Ready is "yes", "no" or empty if unknown. Why is the reason for "no".
	Ready     string          `json:"ready,omitempty"`
	Why       string          `json:"why,omitempty"`
	Processes []ProcessReport `json:"processes"`
}

// ProcessReport is the state of one process.
type ProcessReport struct {
	Name  string `json:"name"`
	Pid   int    `json:"pid"`
	State string `json:"state"`
}

// Status inspects the processes and queries the cluster for its members' readiness.
func Status(ctx context.Context, name, dir string) (*Report, error) {
	c, unlock, err := Open(name, dir)
	if err != nil {
		return nil, err
	}
	unlock()
	states, nodesErr := c.nodeReadiness(ctx)
	for _, m := range c.ofRole(Server) {
		states[m.Name] = readiness{ready: c.serverState(ctx, m)}
	}
	r := c.report(states)
	switch {
	case !c.runs():
		r.startAgain = commandFor("up", c.Name, c.dir)
	case nodesErr != nil:
		r.Unknown = nodesErr.Error()
	}
	return r, nil
}

func (c *Cluster) report(states map[string]readiness) *Report {
	r := &Report{Name: c.Name, Kubeconfig: c.kubeconfig()}
	for _, m := range c.Members {
		cable := "in"
		if c.subnet().isCut(m) {
			cable = "cut"
		}
		r.Members = append(r.Members, MemberReport{
			Name: m.Name, Address: m.IP.String(), Cable: cable,
			Ready: states[m.Name].ready, Why: states[m.Name].why, Processes: reports(m.Processes),
		})
	}
	balancer := c.Balancer
	balancer.Name = "balancer"
	r.Members = append(r.Members, MemberReport{Name: balancer.Name, Address: c.balancerAddress(), Processes: reports([]Process{balancer})})
	return r
}

func reports(processes []Process) []ProcessReport {
	out := make([]ProcessReport, 0, len(processes))
	for _, p := range processes {
		out = append(out, ProcessReport{Name: p.Name, Pid: p.Pid, State: p.state()})
	}
	return out
}

// Print prints a row for each process. Reasons for not being ready can be long, so they follow the table.
func (r *Report) Print(out io.Writer) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "MEMBER\tADDRESS\tPROCESS\tPID\tSTATE\tCABLE\tREADY")
	for _, m := range r.Members {
		for _, p := range m.Processes {
			_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\t%s\n", m.Name, m.Address, p.Name, p.Pid, p.State, m.Cable, m.Ready)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, m := range r.Members {
		if m.Why != "" {
			_, _ = fmt.Fprintf(out, "\n%s is not ready: %s\n", m.Name, m.Why)
		}
	}
	if r.startAgain != "" {
		_, _ = fmt.Fprintf(out, "\nThe cluster is stopped: `%s` restarts it with its data.\n", r.startAgain)
	}
	if r.Unknown != "" {
		_, _ = fmt.Fprintf(out, "\nNode readiness is unknown: %s\n", r.Unknown)
	}
	_, err := fmt.Fprintf(out, "\nKUBECONFIG=%s\n", r.Kubeconfig)
	return err
}

// runs reports whether any process of a member runs.
func (c *Cluster) runs() bool {
	return slices.ContainsFunc(c.Members, func(m *Member) bool {
		return slices.ContainsFunc(m.Processes, func(p Process) bool { return p.state() != "dead" })
	})
}

// readiness is a member's state according to the cluster: "yes", "no" with a reason, or "" if unknown.
type readiness struct{ ready, why string }

func (c *Cluster) nodeReadiness(ctx context.Context) (map[string]readiness, error) {
	states := map[string]readiness{}
	a, err := c.newAPI("")
	if err != nil {
		return states, err
	}
	defer a.client.CloseIdleConnections()
	nodes, err := a.readyNodes(ctx)
	for name, why := range nodes {
		states[name] = readiness{ready: "yes"}
		if why != "" {
			states[name] = readiness{ready: "no", why: why}
		}
	}
	return states, err
}

func (c *Cluster) serverState(ctx context.Context, m *Member) string {
	a, err := c.newAPI(memberaddr.Join(m.IP.String(), memberaddr.RESTPort))
	if err == nil {
		err = a.get(ctx, "/readyz", nil)
		a.client.CloseIdleConnections()
	}
	if err != nil {
		return "no"
	}
	return "yes"
}
