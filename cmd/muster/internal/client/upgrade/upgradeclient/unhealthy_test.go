package upgradeclient

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

func TestRollbackNamesItsUnhealthyMachines(t *testing.T) {
	o := order.Order{Back: true, Servers: []string{"s1"}, Nodes: []string{"n1"}, Skip: []string{"n2"}}
	machines := []upgradestatus.Machine{{Name: "s1", Server: true, Healthy: true}, {Name: "n1"}, {Name: "n2"}}
	if got := unhealthyWarning(o, machines); !strings.Contains(got, "not healthy: n1.") || !strings.Contains(got, "--skip n2,n1`") {
		t.Error(got)
	}
}
