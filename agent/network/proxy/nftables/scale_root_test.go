//go:build root

package nftables_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	kernel "github.com/google/nftables"
	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// largeCluster has 10,000 Services of three endpoints. Of the pods, 200 are on the node "here",
// each of another Service.
func largeCluster() (services []*corev1.Service, endpoints []*discoveryv1.EndpointSlice) {
	for i := range 10_000 {
		meta := metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprintf("s%d", i)}
		services = append(services, &corev1.Service{ObjectMeta: meta,
			Spec: corev1.ServiceSpec{ClusterIP: fmt.Sprintf("10.97.%d.%d", i/256, i%256), Ports: []corev1.ServicePort{{Port: 80}}}})
		meta.Labels = map[string]string{discoveryv1.LabelServiceName: meta.Name}
		slice := &discoveryv1.EndpointSlice{ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4,
			Ports: []discoveryv1.EndpointPort{{Port: ptr.To[int32](8000)}}}
		for j := range 3 {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{NodeName: new("other"), Addresses: []string{fmt.Sprintf("10.244.%d.%d", i/64, 4*(i%64)+j)}})
		}
		if i%50 == 0 {
			slice.Endpoints[0].NodeName = new("here")
		}
		endpoints = append(endpoints, slice)
	}
	// An informer lists in any order.
	random := rand.New(rand.NewPCG(1, 2))
	random.Shuffle(len(services), reflect.Swapper(services))
	random.Shuffle(len(endpoints), reflect.Swapper(endpoints))
	return services, endpoints
}

// TestTenThousand wants that a whole large cluster fits into one transaction,
// and that one change among it costs little. It measures from the objects to the kernel.
func TestTenThousand(t *testing.T) {
	const changes = 20 // so that each pays its part of collecting garbage
	services, endpoints := largeCluster()
	node := proxy.Options{NodeName: "here", ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
	nettest.New(t, "node").Do(t, func() error {
		a, err := nftables.New(nftables.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		var cache proxy.Cache
		// measure gives the mean time of some Syncs, each after a change.
		measure := func(syncs int, change func(i int)) time.Duration {
			start := spent(t)
			for i := range syncs {
				change(i)
				err = errors.Join(err, a.Sync(t.Context(), cache.Compute(services, endpoints, node)))
			}
			return (spent(t) - start) / time.Duration(syncs)
		}
		whole := slices.Clone(endpoints)
		first := measure(1, func(int) {})
		less := measure(changes, func(i int) {
			endpoints[i] = whole[i].DeepCopy()
			endpoints[i].Endpoints = endpoints[i].Endpoints[:2]
		})
		more := measure(changes-1, func(i int) { endpoints[i] = whole[i] })
		if err != nil {
			return err
		}
		t.Logf("processor time for 10,000 services of 3 endpoints: first %v, one endpoint less %v, one more %v", first, less, more)
		if less > first {
			t.Errorf("one change took %s, all took %s", less, first)
		}
		conn, err := kernel.New()
		if err != nil {
			return err
		}
		set, err := conn.GetSetByName(&kernel.Table{Name: "muster-proxy", Family: kernel.TableFamilyIPv4}, "endpoints")
		if err != nil {
			return err
		}
		got, err := conn.GetSetElements(set)
		if len(got) != 29_999 {
			t.Errorf("the kernel has %d endpoints, want 29,999", len(got))
		}
		return err
	})
}

// spent is this process' processor time so far, with the kernel's part.
func spent(t *testing.T) time.Duration {
	t.Helper()
	var use unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &use); err != nil {
		t.Fatal(err)
	}
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}
