package gitstatus_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

func liveHeap() int {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestAnOutlineIsNotMuchLargerThanItsText(t *testing.T) {
	var targets strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&targets, `"%d":{},`, i)
	}
	for name, text := range map[string]string{
		"targets": `{"targets":{` + targets.String() + `"a":{}}}`,
		"held":    `{"targets":{"a":{"held":[` + strings.Repeat("{},", 20_000) + `{}]}}}`,
	} {
		configMap := &corev1.ConfigMap{Data: map[string]string{"status": text}}
		before := liveHeap()
		outline := gitstatus.OutlineOf(configMap)
		kept := liveHeap() - before
		runtime.KeepAlive(configMap)
		if len(outline.Targets) == 0 || kept > 8*len(text) {
			t.Errorf("%s: %d targets take %d bytes for a text of %d", name, len(outline.Targets), kept, len(text))
		}
	}
}

func TestAnOutlineHasAllTargetsOfARunner(t *testing.T) {
	status := gitstatus.Status{Targets: map[string]gitstatus.Target{}}
	for i := range 2 * gitstatus.MaxTargets {
		status.Targets[fmt.Sprint(i)] = gitstatus.Target{State: gitstatus.Failed, Commit: strings.Repeat("c", 40)}
	}
	data, err := status.Data()
	if err != nil {
		t.Fatal(err)
	}
	outline := gitstatus.OutlineOf(&corev1.ConfigMap{Data: data})
	if len(outline.Targets) != len(status.Targets) {
		t.Errorf("got %d targets, want %d", len(outline.Targets), len(status.Targets))
	}
}
