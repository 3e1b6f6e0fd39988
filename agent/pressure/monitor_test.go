package pressure_test

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/pressure"
)

func newMonitor(t *testing.T, s pressure.Settings) *pressure.Monitor {
	m, err := pressure.NewMonitor(s, func(context.Context) (pressure.Observations, error) {
		return pressure.Observations{Signals: map[pressure.Signal]pressure.Observation{pressure.Memory: {Available: 1 << 30, Capacity: 4 << 30}}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestOnlyHardThresholdsAreNotAllocatable(t *testing.T) {
	m := newMonitor(t, pressure.Settings{Soft: []string{"memory.available<1Gi"}, SoftGracePeriod: map[string]string{"memory.available": "1m"}})
	got := m.Thresholds(corev1.ResourceList{"memory": resource.MustParse("4Gi"), "ephemeral-storage": resource.MustParse("100Gi")})
	if len(got) != 2 || got.Memory().String() != "100Mi" || got.StorageEphemeral().String() != "10Gi" {
		t.Errorf("%v, want 100Mi of memory and 10Gi of storage", got)
	}
}

func TestPodsThatUseReservedMemoryCausePressure(t *testing.T) {
	for used, want := range map[int64]bool{1900 << 20: false, 1901 << 20: true} {
		m := newMonitor(t, pressure.Settings{})
		m.LimitPods(2000<<20, func() (int64, error) { return used, nil })
		if state, err := m.Measure(); err != nil || state.Memory != want {
			t.Errorf("pods use %d MiB: %+v, %v", used>>20, state, err)
		}
	}
}

func TestOnlyTheDefaultMemoryThresholdShrinksOnASmallMachine(t *testing.T) {
	for want, hard := range map[string][]string{"64Mi": nil, "100Mi": {"memory.available<100Mi"}} {
		got := newMonitor(t, pressure.Settings{Hard: hard}).Thresholds(corev1.ResourceList{"memory": resource.MustParse("256Mi")})
		if got.Memory().String() != want {
			t.Errorf("the threshold with the settings %q is %v, want %s", hard, got.Memory(), want)
		}
	}
}
