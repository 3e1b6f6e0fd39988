package provisioner

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// challengePort is where ACME servers validate HTTP-01 challenges.
const challengePort Port = "tcp-80"

// Demand is what one shard, or all shards of a frontend together, need from the frontend.
type Demand struct {
	ingressconfig.Frontend
	Ports      []Port
	Challenges bool
	// Unreadable is set if a shard is from a later version.
	Unreadable bool
}

// DemandOf returns the demand of a stored shard.
func DemandOf(s *corev1.Secret) *Demand {
	shard, err := ingressconfig.Read(s)
	if err != nil {
		return &Demand{Name: s.Labels[ingressconfig.FrontendLabel], Unreadable: true}
	}
	d := &Demand{Frontend: shard.Frontend, Challenges: len(shard.Challenges) > 0}
	for i := range shard.VirtualHosts {
		d.Ports = append(d.Ports, portOf(&shard.VirtualHosts[i]))
	}
	slices.Sort(d.Ports)
	d.Ports = slices.Compact(d.Ports)
	return d
}

// gather returns the frontends that have a virtual host, by name.
func gather(demands []*Demand) map[string]*Demand {
	frontends := map[string]*Demand{}
	for _, d := range demands {
		if frontends[d.Name] == nil {
			frontends[d.Name] = &Demand{Name: d.Name}
		}
		frontends[d.Name].add(d)
	}
	maps.DeleteFunc(frontends, func(_ string, f *Demand) bool { return len(f.Ports) == 0 && !f.Unreadable })
	for _, f := range frontends {
		if f.Challenges {
			f.add(&Demand{Ports: []Port{challengePort}})
		}
	}
	return frontends
}

func (d *Demand) add(other *Demand) {
	of := cmp.Or(d.Of, other.Of)
	if len(other.Addresses)+len(other.Labels)+len(other.Annotations) > 0 {
		d.Frontend = other.Frontend
	}
	d.Of = of
	d.Challenges, d.Unreadable = cmp.Or(d.Challenges, other.Challenges), cmp.Or(d.Unreadable, other.Unreadable)
	for _, port := range other.Ports {
		if i, has := slices.BinarySearch(d.Ports, port); !has {
			d.Ports = slices.Insert(d.Ports, i, port)
		}
	}
}
