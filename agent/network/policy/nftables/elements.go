package nftables

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/internal/model/networkpolicy"
)

var protocols = map[corev1.Protocol]byte{
	corev1.ProtocolTCP: unix.IPPROTO_TCP, corev1.ProtocolUDP: unix.IPPROTO_UDP, corev1.ProtocolSCTP: unix.IPPROTO_SCTP,
}

func classKey(n uint32) string { return string(binary.NativeEndian.AppendUint32(nil, n)) }

// elements converts the rules of one family to set elements. numbers are the class IDs.
func (f family) elements(rules *networkpolicy.Rules, numbers []uint32) map[string]nft.Elements {
	out := map[string]nft.Elements{}
	for _, s := range f.sets() {
		if !s.Dynamic {
			out[s.Name] = nft.Elements{}
		}
	}
	for a, class := range rules.Peers {
		if a.BitLen() == f.bits {
			out[setPeers][nft.AddrKey(a)] = classKey(numbers[class])
		}
	}
	for a, class := range rules.Nodes {
		if a.BitLen() != f.bits {
			continue
		}
		out[setNodes][nft.AddrKey(a)] = ""
		if class >= 0 {
			out[setPeers][nft.AddrKey(a)] = classKey(numbers[class])
		}
	}
	for _, r := range rules.Others {
		if r.First.BitLen() == f.bits {
			key := nft.RangeKey(nft.AddrKey(r.First)+nft.ProtocolKey(0), nft.AddrKey(r.Last)+nft.ProtocolKey(255))
			out[setOthers][key] = classKey(numbers[r.Class])
		}
	}
	for a, pod := range rules.Pods {
		if a.BitLen() != f.bits {
			continue
		}
		out[setItself][nft.AddrKey(a)+nft.AddrKey(a)] = ""
		for _, protocol := range []corev1.Protocol{corev1.ProtocolUDP, corev1.ProtocolTCP} {
			if _, why := rules.Refused(a, rules.DNS, protocol, 53); pod.Egress != nil && why == nil {
				out[setQueries][nft.AddrKey(a)+nft.ProtocolKey(protocols[protocol])] = ""
			}
		}
		for direction, allowed := range map[string]*networkpolicy.Allowed{ingress: pod.Ingress, egress: pod.Egress} {
			if allowed != nil {
				out[direction+setPods][nft.AddrKey(a)] = ""
				allow(out, direction, a, allowed, numbers)
			}
		}
	}
	return out
}

// allow adds a pod's allowed traffic in one direction.
func allow(out map[string]nft.Elements, direction string, pod netip.Addr, allowed *networkpolicy.Allowed, numbers []uint32) {
	for class, ports := range allowed.Ports {
		key := nft.AddrKey(pod) + classKey(numbers[class])
		for _, p := range ports {
			protocol := nft.ProtocolKey(protocols[p.Protocol])
			first, last := key+protocol+nft.PortKey(p.First), key+protocol+nft.PortKey(p.Last)
			switch {
			case p == networkpolicy.Ports{}:
				out[direction+setAll][key] = ""
			case p.First == p.Last:
				out[direction+setPorts][first] = ""
			default:
				out[direction+setRanges][nft.RangeKey(first, last)] = ""
			}
		}
	}
}
