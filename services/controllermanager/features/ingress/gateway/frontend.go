package gateway

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// portInUseAdvice is the remedy for a port that is already taken on the node addresses.
const portInUseAdvice = "Without a pool, all Gateways, Ingresses and load balancers share the node addresses: " +
	"use another port for the listener, move the listeners into one Gateway, or run `muster settings set load-balancer-pool=ADDRESSES`"

// stageShards puts the changed shards into the shard set.
func (c *Controller) stageShards(s *snapshot) {
	for frontend, byHost := range s.Shards() {
		if s.oversized[frontend] == nil {
			s.oversized[frontend] = map[string]string{}
		}
		for host, shard := range byHost {
			delete(s.oversized[frontend], host)
			if why := shrink(host, shard); why != "" {
				s.oversized[frontend][host] = why
			}
			// A shard can still be too large from its number of ports alone. shrink has reported that.
			_ = c.shardSet.Put(frontend+" "+host, shard)
		}
	}
}

// serve stores the shards. It returns the state of each frontend, even with an error.
func (c *Controller) serve(ctx context.Context, s *snapshot) (map[string]translate.Frontend, error) {
	err := c.shardSet.Store(ctx)
	out := map[string]translate.Frontend{}
	for name, ports := range s.Ports() {
		frontend := progress(c.frontends.Status(name), ports)
		// The error may name another Gateway's shards, and frontends that are already served are unaffected.
		if err != nil && frontend.Waiting != "" {
			frontend.Waiting = "routes cannot be stored in namespace " + ingressconfig.Namespace + ": see the controller manager's log"
		}
		if oversized := s.oversized[name]; len(oversized) > 0 {
			frontend.Waiting, frontend.Open = oversized[slices.Min(slices.Collect(maps.Keys(oversized)))], nil
		}
		out[name] = frontend
	}
	return out, err
}

// progress returns how far a frontend is from serving these ports.
func progress(status configstore.Status, ports []translate.Port) translate.Frontend {
	var out translate.Frontend
	for _, a := range status.Addresses {
		out.Addresses = append(out.Addresses, cmp.Or(a.IP, a.Hostname))
	}
	lacks := func(port translate.Port) bool {
		return !slices.ContainsFunc(status.Ports, func(p corev1.ServicePort) bool { return portOf(p.Port, p.Protocol) == port })
	}
	switch {
	case status.Reason == "PortInUse":
		out.Waiting, out.PortTaken, out.Open = status.Message+". "+portInUseAdvice, true, granted(status)
	case status.Reason != "":
		out.Waiting = cmp.Or(status.Message, status.Reason)
	case slices.ContainsFunc(ports, lacks):
		out.Waiting = "waiting for the listeners' ports to open"
	case !status.Ready:
		out.Waiting = "no proxy is ready yet: see kubectl get pods -n " + ingressconfig.Namespace
	}
	return out
}

// granted returns the ports that a frontend serves although some of its other ports are taken.
func granted(status configstore.Status) (out []translate.Port) {
	if !status.Ready || len(status.Addresses) == 0 {
		return nil
	}
	for _, p := range status.Addresses[0].Ports { // All addresses have the same ports.
		if p.Error == nil {
			out = append(out, portOf(p.Port, p.Protocol))
		}
	}
	return out
}

func portOf(number int32, protocol corev1.Protocol) translate.Port {
	return translate.Port{Number: number, UDP: protocol == corev1.ProtocolUDP}
}
