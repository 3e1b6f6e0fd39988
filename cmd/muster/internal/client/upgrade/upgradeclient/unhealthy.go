package upgradeclient

import (
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
)

// unhealthyWarning names the machines at which a rollback may stop, or is empty.
func unhealthyWarning(o order.Order, machines []upgradestatus.Machine) string {
	var names []string
	for _, m := range machines {
		if !m.Healthy && slices.Contains(o.Turns(), order.Turn{Name: m.Name, Server: m.Server}) {
			names = append(names, m.Name)
		}
	}
	if !o.Back || len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: not healthy: %s. The rollback stops at a machine that is down. To skip these machines, run `muster upgrade rollback --skip %s`.",
		strings.Join(names, ", "), strings.Join(slices.Concat(o.Skip, names), ","))
}
