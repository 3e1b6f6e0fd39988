package host

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/internal/process/budget"
)

func TestVolumeMemorySetsThePool(t *testing.T) {
	var memory volumeMemory
	c := &cobra.Command{}
	memory.add(c)
	if err := c.ParseFlags([]string{"--volume-memory=4096Gi"}); err != nil {
		t.Fatal(err)
	}
	memory.apply()
	defer budget.SetPoolSize(0)
	account := budget.Open(t.Context())
	defer account.Close()
	below, above := account.Take(2048<<30), account.Take(1)
	if below != nil || above == nil || !strings.Contains(above.Error(), "raise volume-memory (now 4194304 MiB)") {
		t.Errorf("half of the pool: %v; one more byte: %v", below, above)
	}
}
