package upstream_test

import (
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// The last byte of an endpoint's address is its number, and the byte before that is its group.
const (
	stableGroup = "10.0.0."
	newGroup    = "10.0.1."
	otherGroup  = "10.0.2."
)

// divide gives a Service stable endpoints, new endpoints, and endpoints of another Deployment.
func divide(r *upstream.Registry, weight int, counts ...byte) {
	var all []netip.AddrPort
	traits := map[netip.AddrPort]upstream.Traits{}
	for group, count := range counts {
		for i := range count {
			a := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(group), i}), 80)
			all = append(all, a)
			if group < 2 {
				traits[a] = upstream.Traits{Side: rollout.SliceSide{Revision: "a-2", New: group == 1, Traffic: rollout.Traffic{Weight: weight}}}
			}
		}
	}
	r.Set("ns", "a", map[string][]netip.AddrPort{"": all}, traits)
}

func useService(t *testing.T) (*upstream.Registry, *upstream.Backend) {
	r := upstream.NewRegistry(false)
	b, release, err := r.Use(&ingressconfig.Backend{Namespace: "ns", Service: "a"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return r, b
}

func TestSidesShareRequestsByWeight(t *testing.T) {
	for name, tc := range map[string]struct {
		weight int
		counts []byte
		want   [3]int // of 1,200 requests
	}{
		"canary":               {10, []byte{2, 2}, [3]int{1080, 120, 0}},
		"withdrawn":            {0, []byte{2, 2}, [3]int{1200, 0, 0}},
		"switched":             {100, []byte{2, 2}, [3]int{0, 1200, 0}},
		"no stable endpoint":   {0, []byte{0, 2}, [3]int{0, 1200, 0}},
		"no new endpoint":      {100, []byte{2, 0}, [3]int{1200, 0, 0}},
		"two Deployments":      {10, []byte{2, 1, 3}, [3]int{540, 60, 600}},
		"two, and a withdrawn": {0, []byte{2, 2, 2}, [3]int{600, 0, 600}},
		"invalid weight":       {-7, []byte{2, 2}, [3]int{1200, 0, 0}},
	} {
		r, b := useService(t)
		divide(r, tc.weight, tc.counts...)
		got := map[string]int{}
		for range 1200 {
			got[b.Pick(upstream.Choice{}).Address]++
		}
		for group, prefix := range []string{stableGroup, newGroup, otherGroup} {
			total := 0
			for address, n := range got {
				if strings.HasPrefix(address, prefix) {
					total += n
					if each := tc.want[group] / int(tc.counts[group]); each == 0 || n < each-5 || n > each+5 {
						t.Errorf("%s: %s got %d requests, want %d", name, address, n, each)
					}
				}
			}
			if total < tc.want[group]-5 {
				t.Errorf("%s: %s* got %d requests, want %d", name, prefix, total, tc.want[group])
			}
		}
	}
}

func TestKeysOnlyMoveToTheNewSide(t *testing.T) {
	r, b := useService(t)
	before := map[uint64]string{}
	for _, weight := range []int{0, 10, 50, 100} {
		divide(r, weight, 3, 2)
		moved := 0
		for key := uint64(1); key <= 1000; key++ {
			now := b.Pick(upstream.Choice{Key: key}).Address
			if strings.HasPrefix(now, newGroup) {
				moved++
			}
			if was := before[key]; was != "" && was != now && (strings.HasPrefix(was, newGroup) || strings.HasPrefix(now, stableGroup)) {
				t.Fatalf("at %d%%, key %d moved from %s to %s", weight, key, was, now)
			}
			before[key] = now
		}
		if moved < weight*10-50 || moved > weight*10+50 {
			t.Errorf("at %d%%, the new side has %d of 1000 keys", weight, moved)
		}
	}
}

func TestConcurrentSwitchesLeaveAnEndpoint(t *testing.T) {
	r, b := useService(t)
	divide(r, 0, 2, 2)
	var switching sync.WaitGroup
	defer switching.Wait()
	switching.Go(func() {
		for i := range 2000 {
			divide(r, i%2*100, 2, 2)
		}
	})
	for range 200_000 {
		if b.Pick(upstream.Choice{}) == nil {
			t.Fatal("a request found no endpoint")
		}
	}
}

func TestPickDoesNotAllocate(t *testing.T) {
	for _, counts := range [][]byte{{0, 0, 3}, {2, 1}} {
		r, b := useService(t)
		divide(r, 10, counts...)
		if n := testing.AllocsPerRun(100, func() { b.Pick(upstream.Choice{}) }); n != 0 {
			t.Errorf("endpoints %v: %v allocations", counts, n)
		}
	}
}
