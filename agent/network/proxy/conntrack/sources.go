package conntrack

import (
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/proxy"
)

// translation is a source NAT from a pod's address to a cluster IP.
type translation struct{ pod, clusterIP netip.Addr }

// retired holds translations that no longer apply. If a peer keeps sending to the cluster IP and port of such a UDP flow, as
// in gossip protocols, its packets would count as replies, and go to the old pod forever.
type retired map[translation]bool

// retiredSources returns the translations that only old has.
func retiredSources(old, now []proxy.SourceAddress) retired {
	gone := retired{}
	for _, was := range old { // Both lists are sorted.
		for len(now) > 0 && now[0].Pod.Less(was.Pod) {
			now = now[1:]
		}
		if len(now) == 0 || now[0].Pod != was.Pod || now[0].ClusterIP != was.ClusterIP {
			gone[translation{was.Pod, was.ClusterIP}] = true
		}
	}
	return gone
}

func (r retired) matches(flow *netlink.ConntrackFlow) bool {
	pod, _ := netip.AddrFromSlice(flow.Forward.SrcIP)
	clusterIP, _ := netip.AddrFromSlice(flow.Reverse.DstIP)
	return flow.Forward.Protocol != unix.IPPROTO_TCP && r[translation{pod.Unmap(), clusterIP.Unmap()}]
}
