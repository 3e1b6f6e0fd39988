package objects

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestJSONCacheIsEmptiedWhenFullOrOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c jsonCache
		var entries [3]state.Entry
		half := make([]byte, jsonCacheBytes/2)
		for range 2 {
			c.add(&entries[0], half)
			c.add(&entries[1], half)
			if c.get(&entries[0]) == nil {
				t.Error("an encoding was dropped within the size limit")
			}
			c.add(&entries[2], half)
			if c.get(&entries[0]) != nil || c.get(&entries[2]) == nil {
				t.Error("a full cache must keep only the new encoding")
			}
			time.Sleep(jsonCacheLifetime + time.Second)
			if c.get(&entries[2]) != nil {
				t.Error("an idle cache kept an encoding")
			}
		}
	})
}
