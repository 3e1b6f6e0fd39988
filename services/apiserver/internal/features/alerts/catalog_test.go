package alerts_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

func liveHeap() int {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// The harness has no admission of rules, so it stores what concurrent writes can store.
func TestRulesBeyondTheLimitAreReadOnlyWhenTheyFit(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		text := "groups: [{name: g, rules: [&r {alert: A, expr: up, labels: {a: b}}" + strings.Repeat(", *r", rules.MaxRules-1) + "]}]"
		create := func(i int) {
			c.create("configmaps", fmt.Sprintf(
				`{metadata: {namespace: shop, name: r%02d, labels: {muster.io/alert-rules: "true"}}, data: {f: %q}}`, i, text))
		}
		create(0)
		c.list(admin())
		before := liveHeap()
		const excess = 30
		for i := range excess {
			create(1 + i)
		}
		c.list(admin())
		if kept := liveHeap() - before; kept > 1<<20 {
			t.Errorf("%d skipped files of %d bytes take %d bytes", excess, len(text), kept)
		}

		kind, _ := c.objects.Kinds().ByStoreResource("configmaps")
		if _, err := c.objects.Delete(admin(), objects.Target{Kind: kind, Namespace: "shop", Name: "r00"}, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		const want = rules.MaxRules + excess - 1 // Each skipped file is listed with its error.
		if got := len(c.list(admin()).GetRules()); got != want {
			t.Errorf("got %d rules and errors after the first file's deletion, want %d", got, want)
		}
	})
}
