package doctor

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/sdk"
)

// PeerProbe is the result of testing the pod network between this node and another one.
type PeerProbe struct {
	Node string
	// Path says how a WireGuard node reaches the peer. It is empty on other nodes.
	Path string
	Err  error
	// Warning says what is wrong with a path that may still work.
	Warning string
}

// listNodes returns the Nodes, and their links by name.
func (a access) listNodes(ctx context.Context) ([]*corev1.Node, map[string]nodelink.Link, error) {
	client, err := sdk.Dial(a.Client())
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, nil, errors.New("no server returned the node list")
	}
	links := map[string]nodelink.Link{}
	for _, n := range nodes.Items {
		links[n.Name] = nodelink.Of(n)
	}
	return nodes.Items, links, nil
}

// probePeers tests the pod network to every other ready node.
func (a access) probePeers(ctx context.Context) ([]PeerProbe, error) {
	nodes, links, err := a.listNodes(ctx)
	if err != nil {
		return nil, err
	}
	peers := network.ProbePeers(nodes, a.nodeName, a.plan, len(nodes))
	if len(peers) == 0 {
		return nil, nil
	}
	result, err := a.probe(ctx, peers)
	network.BlameVXLANPorts(result.Peers, nodes, a.nodeName)
	var out []PeerProbe
	for _, p := range result.Peers {
		out = append(out, PeerProbe{Node: p.Node, Err: p.Err})
	}
	if err != nil || !hasWireGuard() {
		return out, err
	}
	return out, describePaths(ctx, out, peers, links, links[a.nodeName])
}

// maxListedPaths limits the paths without a problem that are listed.
const maxListedPaths = 20

// evaluatePeers has no finding if there is no other node to test.
func evaluatePeers(probes []PeerProbe) Finding {
	if len(probes) == 0 {
		return Finding{}
	}
	f := Finding{Status: Warning}
	var problems, paths []string
	for _, p := range probes {
		to := "To " + p.Node
		if p.Path != "" {
			to += " (" + p.Path + ")"
		}
		if p.Err != nil {
			problems = append(problems, fmt.Sprintf("%s: %v.", to, p.Err))
		}
		if p.Err != nil && !errors.Is(p.Err, connectivity.ErrNoPing) {
			f.Status, f.Remedy = Failed, "Pods on this node cannot reach pods on these nodes. Check both machines and the firewalls between them."
		}
		if p.Warning != "" {
			problems = append(problems, fmt.Sprintf("%s: %s.", to, p.Warning))
		}
		if p.Path != "" {
			paths = append(paths, fmt.Sprintf("To %s: %s.", p.Node, p.Path))
		}
	}
	if len(problems) > 0 {
		f.Detail = lines(problems...)
		return f
	}
	if more := len(paths) - maxListedPaths; more > 0 {
		paths = append(paths[:maxListedPaths], fmt.Sprintf("%d more paths are not listed.", more))
	}
	summary := fmt.Sprintf("Small and full-size packets reach the other ready nodes (%d) through the pod network.", len(probes))
	return passed(lines(append([]string{summary}, paths...)...))
}
