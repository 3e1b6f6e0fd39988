package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/model/published"
	"github.com/musterhq/muster/internal/text/columns"
)

func newExplainService() *cobra.Command {
	var flags accessFlags
	var namespace, node string
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:     "service NAME|ADDRESS[:PORT]",
		Aliases: []string{"svc"},
		Short:   "Show where a Service routes traffic, and diagnose problems",
		Long: `Show where a Service routes traffic: its addresses and ports, its endpoints and why
any are unused, the rules that a node's service proxy has programmed, and the node's
DNS response. The last line says whether the Service works, or how to fix it. The
command exits with status 1 if it finds a problem.

Connectivity is tested from one node. This is the first available of: --node, this
machine, the node that announces the Service's load balancer address, and the first
ready node. That node connects to the cluster IP and to the TCP ports of up to 16
endpoints, and tests the pod network to up to 32 other nodes. The "Not tested" line
lists the rest. Only an administrator can test connectivity; for other users, the
command checks the objects that they can read.`,
		Example: `  muster explain service whoami
  muster explain service whoami -n shop --node node2

  # Find the Service that has a cluster IP or a node port
  muster explain service 10.96.0.1:443
  muster explain service 192.168.1.5:30080`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			explanation, err := explainService(c.Context(), flags, namespace, args[0], cmp.Or(node, thisNode()))
			if err != nil {
				return err
			}
			if err := output.Print(c.OutOrStdout(), explanation, func(out io.Writer) error { return printService(out, explanation) }); err != nil {
				return err
			}
			if !explanation.Works {
				return fmt.Errorf("service %s/%s does not work%s", explanation.Namespace, explanation.Name, fromNode(" as seen", explanation))
			}
			return nil
		},
	}
	flags.Add(c)
	output.Add(c)
	cmdline.AddNamespaceFlag(c, &namespace)
	c.Flags().StringVar(&node, "node", "", "`NAME` of the node to test from (default: this machine, the load balancer's node, or the first ready node)")
	return c
}

// thisNode returns the name of this machine's node, or "" if there is none or its data directory is unreadable.
func thisNode() string {
	m, err := datadir.Read(datadir.Node.Below(datadir.Default))
	if err != nil {
		return ""
	}
	return m.Name
}

func explainService(ctx context.Context, flags accessFlags, namespace, name, node string) (service.Explanation, error) {
	access, client, err := flags.Connect()
	if err != nil {
		return service.Explanation{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	found, err := service.Find(ctx, client, cmp.Or(namespace, access.Namespace), name)
	if err != nil {
		return service.Explanation{}, grpccall.Wrap("explain", err)
	}
	facts, err := service.Gather(ctx, client, found, node)
	if err != nil {
		return service.Explanation{}, grpccall.Wrap("explain", err)
	}
	e := service.Explain(facts)
	e.AddReported(ctx, client, "Service", e.Namespace, e.Name)
	return e, nil
}

func printService(out io.Writer, e service.Explanation) error {
	_, _ = fmt.Fprintf(out, "Service %s/%s (%s)%s%s\n", e.Namespace, e.Name, e.Type, fromNode(", seen", e), inParentheses(e.Proxy))
	if e.Affinity != "" {
		_, _ = fmt.Fprintf(out, "Session affinity: %s.\n", e.Affinity)
	}
	if e.LoadBalancer != "" {
		_, _ = fmt.Fprintf(out, "Load balancer: %s.\n", e.LoadBalancer)
	}
	if len(e.SourceRanges) > 0 {
		_, _ = fmt.Fprintf(out, "Allowed load balancer clients: %s (loadBalancerSourceRanges).\n", strings.Join(e.SourceRanges, ", "))
	}
	if len(e.Policies) > 0 {
		_, _ = fmt.Fprintf(out, "NetworkPolicies of its pods: %s.\n", strings.Join(e.Policies, ", "))
	}
	w := columns.NewWriter(out)
	if len(e.Ports) > 0 {
		_, _ = fmt.Fprintln(w, "\nADDRESS\tPORT\tTARGET\tFORWARDED TO")
	}
	for _, p := range e.Ports {
		for _, a := range p.Addresses {
			address, target := a.Address+"/"+p.Protocol, p.Target
			if shown := withoutPlaceholder(p.Name, a.Address); shown != a.Address {
				address, target = shown, p.Name
			}
			_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", address, orDash(p.Name), target, programmedBackends(e, p, a))
		}
	}
	if len(e.Endpoints) > 0 {
		_, _ = fmt.Fprintln(w, "\nENDPOINT\tPORT\tPOD\tNODE\tUSED\tWHY")
	}
	for _, x := range e.Endpoints {
		used := "no"
		if x.Used {
			used = "yes"
		}
		address := withoutPlaceholder(x.Port, x.Address)
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", orDash(address), orDash(x.Port), orDash(x.Pod), orDash(x.Node), used, x.Why)
	}
	if e.DNS.Name != "" {
		answer := strings.Join(e.DNS.Answers, ", ")
		_, _ = fmt.Fprintf(w, "\nDNS: %s is %s\n", e.DNS.Name, cmp.Or(answer, "not resolved: "+e.DNS.Error))
	}
	if len(e.Untested) > 0 {
		_, _ = fmt.Fprintf(w, "\nNot tested: %s.\n", strings.Join(e.Untested, "; "))
	}
	_, _ = fmt.Fprintln(w)
	printReported(w, e.List)
	_, _ = fmt.Fprintln(w, sentence(e.Verdict))
	return w.Flush()
}

// fromNode names the node from which a Service was examined, if there is one.
func fromNode(prefix string, e service.Explanation) string {
	if e.Node == "" {
		return ""
	}
	return prefix + " from node " + e.Node
}

// programmedBackends lists the backends that the node's kernel forwards an address to.
func programmedBackends(e service.Explanation, p service.Port, a service.Address) string {
	switch {
	case a.Leads == nil && e.DNS.Name == "":
		return "unknown"
	case a.Leads == nil:
		return "no rule"
	case len(a.Leads) == 0:
		return "nothing"
	}
	var backends []string
	for _, backend := range a.Leads {
		backends = append(backends, withoutPlaceholder(p.Name, backend))
	}
	return firstOf(backends)
}

// withoutPlaceholder drops the port of an address if it only stands in for all ports.
func withoutPlaceholder(portName, address string) string {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil || !published.IsPlaceholder(portName, int32(parsed.Port())) {
		return address
	}
	return parsed.Addr().String()
}

// firstOf joins the first few items and counts the rest.
func firstOf(all []string) string {
	const few = 4
	if len(all) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:few], ", "), len(all)-few)
	}
	return strings.Join(all, ", ")
}

func inParentheses(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}

// sentence capitalizes and punctuates text that is written like an error message.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	if !strings.HasSuffix(text, "?") {
		text += "."
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
