package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// Addresses are the cluster's pod and Service CIDRs and the machine's networks.
type Addresses struct {
	Plan clusternetwork.Plan
	// Formed is true if the cluster exists, so that its CIDRs are fixed.
	Formed bool
	// Plugins is true if CNI plugins route pod addresses to their own interfaces.
	Plugins bool
	// Additional are the Service CIDRs that users have added.
	Additional []ServiceCIDR
	Machine    []clusternetwork.Network
}

// ServiceCIDR is one CIDR of a ServiceCIDR object.
type ServiceCIDR struct {
	Name  string
	Range netip.Prefix
}

// readAddresses reads the machine's networks and the cluster's CIDRs.
func readAddresses(plan func(context.Context) (clusternetwork.Plan, error), additionalCIDRs func(context.Context) []ServiceCIDR, formed, plugins bool) Reading[Addresses] {
	return func(ctx context.Context) (a Addresses, err error) {
		a.Formed, a.Plugins = formed, plugins
		if a.Plan, err = plan(ctx); err != nil {
			return a, err
		}
		if formed {
			a.Additional = additionalCIDRs(ctx)
		}
		a.Machine, err = podnetwork.Reached()
		return a, err
	}
}

// fetchPlan gets the cluster's network configuration.
func (a access) fetchPlan(ctx context.Context) (clusternetwork.Plan, error) {
	client, err := sdk.Dial(a.Client())
	if err != nil {
		return clusternetwork.Plan{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	response, err := clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, &clusterv1.ListMembersRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return clusternetwork.Plan{}, fmt.Errorf("get the cluster's CIDRs from a server: %w", err)
	}
	return clusternetwork.FromMessage(response.GetNetworking())
}

// additionalCIDRs lists the Service CIDRs that users have added. It returns nil if no server responds, which
// the members check reports.
func (a access) additionalCIDRs(ctx context.Context) []ServiceCIDR {
	client, err := sdk.Dial(a.Client())
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	page, err := sdk.List[*networkingv1.ServiceCIDR](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil
	}
	var out []ServiceCIDR
	for _, c := range page.Items {
		for _, text := range c.Spec.CIDRs {
			if p, err := netip.ParsePrefix(text); err == nil && c.Name != defaultServiceCIDR {
				out = append(out, ServiceCIDR{c.Name, p})
			}
		}
	}
	return out
}

// defaultServiceCIDR is the object that mirrors the plan's CIDRs.
const defaultServiceCIDR = "kubernetes"

func evaluateAddresses(a Addresses) Finding {
	f := evaluatePlan(a)
	for _, more := range a.Additional {
		clash := clusternetwork.ServiceClash(more.Range, a.Machine)
		if clash == nil {
			continue
		}
		if f.Status == OK {
			f = Finding{Status: Warning}
		}
		f.Detail = strings.TrimPrefix(f.Detail+"\nT"+clash.String()[1:]+".", "\n")
		f.Remedy = strings.TrimPrefix(f.Remedy+"\nUse another CIDR for Services: create a ServiceCIDR, then run\n  kubectl delete servicecidr "+more.Name, "\n")
	}
	return f
}

func evaluatePlan(a Addresses) Finding {
	clashes := a.Plan.Clashes(a.Machine)
	if a.Plugins {
		clashes = slices.DeleteFunc(clashes, func(c clusternetwork.Clash) bool { return c.Flag == clusternetwork.PodFlag })
	}
	if len(clashes) == 0 {
		plan := a.Plan.OrDefault()
		return passed(fmt.Sprintf("No network of this machine overlaps the pod CIDR (%s) or the Service CIDR (%s).", plan.PodCIDR, plan.ServiceCIDR))
	}
	f := Finding{Status: Warning}
	var detail, flags string
	for _, c := range clashes {
		text := "T" + c.String()[1:] + "."
		if !c.Wide {
			f.Status = Failed
		}
		detail += "\n" + text
		flags += " " + c.Instead()
	}
	f.Detail = detail[1:]
	f.Remedy = "Choose other CIDRs when you create the cluster:\n  muster start" + flags
	if a.Formed {
		f.Remedy = "The cluster's CIDRs cannot be changed. Renumber the network, or create a new cluster:\n  muster start" + flags
	}
	if f.Status == Warning {
		f.Remedy = lines("Pods cannot reach hosts in that network whose addresses are in the cluster's CIDRs. If there are any:", f.Remedy)
	}
	return f
}
