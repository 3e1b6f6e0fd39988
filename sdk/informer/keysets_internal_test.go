package informer

import (
	"maps"
	"strconv"
	"testing"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestKeySetsMatchAMap(t *testing.T) {
	random := randtest.New(t)
	sets, want := keySets{}, map[objectKey]int{}
	for range 1000 {
		k, values := objectKey{name: strconv.Itoa(random.IntN(3))}, []string{"v", "v"}[random.IntN(2):]
		if random.IntN(2) == 0 {
			sets.add(k, values)
			want[k] = 1
		} else {
			sets.drop(k, values)
			delete(want, k)
		}
		got := map[objectKey]int{}
		sets.each("v", func(k objectKey) { got[k]++ })
		if !maps.Equal(got, want) || len(sets) != min(len(want), 1) {
			t.Fatalf("got %v in %d sets, want %v", got, len(sets), want)
		}
	}
}
