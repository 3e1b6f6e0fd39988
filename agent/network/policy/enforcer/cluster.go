package enforcer

import (
	"context"
	"net/netip"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// cluster collects everything except the peers.
func (e *Enforcer) cluster(ctx context.Context) (networkpolicy.Cluster, error) {
	c := networkpolicy.Cluster{Policies: e.policies.List(), DNS: e.cfg.DNS}
	if len(c.Policies) == 0 {
		return c, nil
	}
	e.watchNamespaces.Do(func() {
		e.watches.group.Go(func() { runInformer(ctx, e.namespaces.Run, e.cfg.Logger, func() {}) })
	})
	if err := e.namespaces.WaitSynced(ctx); err != nil {
		return c, err
	}
	c.Namespaces = e.namespaces.List()
	addresses, err := e.cfg.Addresses()
	if err != nil {
		return c, err
	}
	// A force-deleted pod leaves the cache while its containers are still terminating.
	pods := map[string]*corev1.Pod{}
	for _, l := range e.known.Local {
		pods[string(l.UID)] = l.Pod
	}
	for _, pod := range e.cfg.Pods.List() {
		pods[string(pod.UID)] = pod
	}
	for uid, pod := range pods {
		if a, ok := addresses[uid]; ok {
			c.Local = append(c.Local, networkpolicy.Local{Pod: pod, Addresses: a})
		}
	}
	for _, n := range e.cfg.Nodes.List() {
		c.Nodes = append(c.Nodes, e.node(n))
	}
	return c, nil
}

func (e *Enforcer) node(n *corev1.Node) networkpolicy.Node {
	out := networkpolicy.Node{Name: n.Name}
	if p, err := netip.ParsePrefix(n.Spec.PodCIDR); err == nil {
		out.PodRanges = e.cfg.PodRanges(p)
	}
	for _, a := range n.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); err == nil { // others are host names
			out.Addresses = append(out.Addresses, ip)
		}
	}
	return out
}
