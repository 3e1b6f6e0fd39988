//go:build root

package conformance

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/network/proxy"
)

// testEndpoints checks that the endpoints read back from the kernel are those that were applied.
func testEndpoints(r *rig) {
	rules := r.rules(0, 1)
	rules.Services[1].Affinity = time.Minute
	r.sync(rules)
	want := slices.SortedFunc(slices.Values(r.endpoints[:2]), netip.AddrPort.Compare)
	held := r.endpointsOf(rules)
	if len(held) != 4 { // two protocols, with a cluster address and a node port each
		r.t.Fatalf("%d fronts: %v", len(held), held)
	}
	for f, got := range held {
		if !reflect.DeepEqual(got, want) {
			r.t.Errorf("%v: %v, want %v", f, got, want)
		}
	}
	r.sync(r.rules())
	for f, got := range r.endpointsOf(rules) {
		if len(got) > 0 {
			r.t.Errorf("%v leads to %v when there is no endpoint", f, got)
		}
	}
}

func (r *rig) endpointsOf(rules proxy.Rules) (held map[proxy.Frontend][]netip.AddrPort) {
	r.t.Helper()
	var fronts []proxy.Frontend
	for i := range rules.Services {
		fronts = append(fronts, rules.Services[i].Frontends(r.nodeIP)...)
	}
	r.node.Do(r.t, func() (err error) {
		held, err = r.applier.Endpoints(fronts)
		return err
	})
	return held
}
