package transfer

import (
	"testing"

	"github.com/musterhq/muster/agent/volume/driver"
)

func TestLimitUnderAQuota(t *testing.T) {
	const size, raised = 64 << 20, 69 << 20
	for name, c := range map[string]struct {
		capacity
		want int64
	}{
		"a half-full volume": {capacity{usage: driver.Usage{Used: size / 2, FilesUsed: 1e6}}, size},
		"a full volume":      {capacity{usage: driver.Usage{Used: size, FilesUsed: 2}}, raised},
		"a repeated import":  {capacity{usage: driver.Usage{Used: raised, FilesUsed: 2}, ownExport: true}, raised},
		"an emptied volume":  {capacity{ownExport: true}, raised},
	} {
		c.size, c.enforced = size, true
		if got := c.limit(); got != c.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, c.want)
		}
	}
}
