package controllermanager_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestUnreferencedConfigMapsAreNotCached(t *testing.T) {
	const count, size = 64, 512 << 10
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	inWorld(t, func(w *world) {
		for i := range count {
			create(w, &corev1.ConfigMap{
				Namespace: "default", Name: "c" + strconv.Itoa(i),
				Data: map[string]string{"large": strings.Repeat("x", size)},
			})
		}
		ing := ingressFor("shop", "shop", "")
		ing.Annotations = map[string]string{nginxPrefix + "custom-headers": "missing"}
		create(w, ing)
		before := live()
		w.manage("a")
		w.within(10*time.Second, "a warning about the ConfigMap", w.ingressTold("shop", "InvalidAnnotation", `"missing" does not exist`))
		if grown := live() - before; grown > count*size/2 {
			t.Errorf("the controller manager takes %d MiB for %d MiB of ConfigMaps", grown>>20, count*size>>20)
		}
	})
}
