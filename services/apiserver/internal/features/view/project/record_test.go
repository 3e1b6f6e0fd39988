package project_test

import (
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

func liveHeap() int {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestEmptyItemsOfARecordAreNotKept(t *testing.T) {
	items := strings.Repeat("{},", 20_000)
	for name, fields := range map[string]string{
		"revisions": `"revisions":[` + items + `{"number":7}]`,
		"changes":   `"revisions":[{"number":7,"changes":[` + items + `{}]}]`,
		"objects":   `"revisions":[{"number":7}],"objects":[` + items + `{}]`,
	} {
		configMap := &corev1.ConfigMap{Data: map[string]string{"record.json": `{"format":1,` + fields + `}`}}
		before := liveHeap()
		record := project.RecordOf(configMap)
		kept := liveHeap() - before
		if record.Number() != 7 || kept > 2*configMap.Size() {
			t.Errorf("%s: revision %d takes %d bytes for a ConfigMap of %d", name, record.Number(), kept, configMap.Size())
		}
		runtime.KeepAlive(configMap)
	}
}
