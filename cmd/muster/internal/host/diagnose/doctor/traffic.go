package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// probe sends the packets of test pods, on this node and to peers.
func (a access) probe(ctx context.Context, peers []podnetwork.Peer) (connectivity.Result, error) {
	if os.Geteuid() != 0 {
		return connectivity.Result{}, fs.ErrPermission
	}
	config := network.ProbeConfig(a.agentDir, a.plan, peers)
	config.AwaitHandshake = true
	result, err := connectivity.Run(ctx, config)
	if errors.Is(err, podnetwork.ErrNoBridge) {
		return result, &Fault{"The pod network is not set up on this node.", dnsRemedy}
	}
	return result, err
}

func (a access) readTraffic(ctx context.Context) ([]connectivity.Fault, error) {
	result, err := a.probe(ctx, nil)
	if err == nil && len(result.Faults) > 0 {
		err = checkPolicyRouting(a.plan.OrDefault())
	}
	return result.Faults, err
}

// checkPolicyRouting returns a Fault if another routing table takes the cluster's traffic before the main table does.
func checkPolicyRouting(plan clusternetwork.Plan) error {
	var details, commands []string
	for _, cidr := range slices.Concat(plan.PodCIDRs(), plan.ServiceCIDRs()) {
		// The first two addresses may be the node's own. Without a route, no table takes the traffic.
		routes, _ := netlink.RouteGet(cidr.Addr().Next().Next().AsSlice())
		if len(routes) == 0 || routes[0].Table == unix.RT_TABLE_MAIN || routes[0].Table == unix.RT_TABLE_LOCAL {
			continue
		}
		ip := "ip"
		if cidr.Addr().Is6() {
			ip = "ip -6"
		}
		details = append(details, fmt.Sprintf("Routing table %d takes the traffic for %s away from the pod network.", routes[0].Table, cidr))
		commands = append(commands, fmt.Sprintf("  %s rule add to %s lookup main priority 2500", ip, cidr))
	}
	if len(details) == 0 {
		return nil
	}
	return &Fault{lines(details...), lines("The usual cause is a VPN, such as a Tailscale exit node. Exempt the cluster, now and at every boot:", lines(commands...))}
}

func evaluateTraffic(faults []connectivity.Fault) Finding {
	if len(faults) == 0 {
		return passed("A test pod reaches another pod on this node, cluster DNS and the API's Service.")
	}
	var detail []string
	for _, f := range faults {
		detail = append(detail, sentence(f.Message))
	}
	return Finding{Status: Failed, Detail: lines(detail...)}
}

func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }

// readFailures returns why the server or the node in dataDir keeps stopping.
func readFailures(dataDir string) Reading[[]string] {
	return func(ctx context.Context) (failures []string, _ error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		reports, _ := health.Ask(ctx, dataDir, "") // The members check reports errors.
		for _, r := range reports {
			for _, c := range r.Failed() {
				if c.Name == health.LastError {
					failures = append(failures, "The "+r.Part+" failed: "+c.Detail+".")
				}
			}
		}
		return failures, nil
	}
}

func evaluateFailures(failures []string) Finding {
	if len(failures) == 0 {
		return Finding{}
	}
	return Finding{Status: Failed, Detail: lines(failures...), Remedy: "Fix the cause. Muster retries automatically, but a changed configuration needs a restart of the service."}
}
