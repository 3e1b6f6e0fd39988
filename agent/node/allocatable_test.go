package node_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/host/hugepages"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/sdk"
)

// withheld returns the millicores and the mebibytes of memory, other than huge pages, that are not
// allocatable after a restart of the agent.
func (r *rig) withheld() (cpu, memory int64) {
	r.restart()
	r.register()
	s := r.node().Status
	memory = s.Capacity.Memory().Value() - s.Allocatable.Memory().Value()
	for _, amount := range hugepages.Of(s.Capacity) {
		memory -= amount
	}
	return s.Capacity.Cpu().MilliValue() - s.Allocatable.Cpu().MilliValue(), memory >> 20
}

func TestNewNodeReservesByDefault(t *testing.T) {
	inBubble(t, func(r *rig) {
		all := r.registrar.Capacity()
		wantCPU, wantMemory := min(all.Cpu().MilliValue()/10, 100), min(all.Memory().Value()/10>>20, 1024)+100
		for range 2 {
			if cpu, memory := r.withheld(); cpu != wantCPU || memory != wantMemory {
				r.Errorf("%dm and %dMi are withheld, want %dm and %dMi", cpu, memory, wantCPU, wantMemory)
			}
		}
	})
}

func TestUpgradedNodeReservesOnlyWhatIsConfigured(t *testing.T) {
	inBubble(t, func(r *rig) {
		all := r.registrar.Capacity()
		before := &corev1.Node{Name: "n1", Status: corev1.NodeStatus{Capacity: all, Allocatable: all}}
		if _, err := sdk.Create(r.Context(), r.client, before); err != nil {
			r.Fatal(err)
		}
		for range 2 {
			if cpu, memory := r.withheld(); cpu != 0 || memory != 0 || r.registrar.PodMemory() != 0 {
				r.Errorf("%dm and %dMi are withheld, and pods may use %d bytes", cpu, memory, r.registrar.PodMemory())
			}
		}
		r.config.MaxPods = 7
		r.config.Reserved = node.Reservation{System: map[string]string{"cpu": "30m", "memory": "10Mi"}, Kube: map[string]string{"memory": "20Mi"}}
		if cpu, memory := r.withheld(); cpu != 30 || memory != 130 {
			r.Errorf("%dm and %dMi are withheld, want 30m and 130Mi", cpu, memory)
		}
		if has := r.node().Status.Allocatable; has.Pods().Value() != 7 || r.registrar.PodMemory() != has.Memory().Value()+100<<20 {
			r.Errorf("%v is allocatable, and pods may use %d bytes", has, r.registrar.PodMemory())
		}
	})
}

func TestInvalidReservations(t *testing.T) {
	for setting, want := range map[string]string{
		"pid=100": `kube-reserved: "pid" cannot be reserved`, "memory=1GB": "memory=1GB is invalid", "cpu=-1": "cpu=-1 is invalid",
		"memory=1Ei": "1Ei of memory is reserved",
	} {
		name, amount, _ := strings.Cut(setting, "=")
		_, err := node.New(node.Config{DataDir: t.TempDir(), Reserved: node.Reservation{Kube: map[string]string{name: amount}}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", setting, err, want)
		}
	}
}
