package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
)

const firewallRemedy = "Run `sudo muster firewall`."

// readFirewall inspects the firewalls once for both checks.
func readFirewall(config firewall.Config) Reading[firewall.Plan] {
	var once sync.Once
	var plan firewall.Plan
	var err error
	return func(ctx context.Context) (firewall.Plan, error) {
		once.Do(func() { plan, err = firewall.Inspect(ctx, config) })
		return plan, err
	}
}

// evaluateFirewall only warns of a firewall that has some rules for Muster, because the administrator may keep the
// rest closed on purpose. The checks that send packets fail if something essential is blocked.
func evaluateFirewall(plan firewall.Plan) Finding {
	f := Finding{Status: OK}
	var detail, remedy []string
	for _, c := range plan.Changes {
		switch {
		case len(c.Steps) > 0 && !c.Known:
			f.Status, detail = Failed, append(detail, c.Firewall+" is active and has no rule for pods.")
		case len(c.Steps) > 0:
			detail = append(detail, c.Firewall+" lacks some of Muster's rules, so it may block Services or members, now or after a reboot.")
		case c.Unsaved != "":
			detail = append(detail, c.Firewall+" has Muster's rules only until the next reboot.")
		default:
			detail = append(detail, c.Firewall+" has all of Muster's rules, now and after a reboot.")
		}
		for _, step := range c.Steps {
			remedy = append(remedy, "  "+step.String())
		}
	}
	if len(remedy) > 0 {
		remedy = slices.Concat([]string{firewallRemedy + " It makes this change:"}, remedy, plan.Notes)
	}
	for _, c := range plan.Changes {
		if c.Unsaved != "" {
			remedy = append(remedy, "`muster firewall` cannot save the rules, because "+c.Unsaved+".")
		}
	}
	if len(detail) == 0 {
		return passed("No active firewall drops Muster's traffic by default. Rules for single addresses or ports are not evaluated.")
	}
	f.Detail, f.Remedy = lines(detail...), lines(remedy...)
	if f.Status == OK && len(remedy) > 0 {
		f.Status = Warning
	}
	return f
}

func evaluateForwarding(plan firewall.Plan) Finding {
	if len(plan.Unattended) > 0 {
		return Finding{Status: Failed, Detail: "The FORWARD chain of " + strings.Join(plan.Unattended, " and ") + " drops pod traffic.",
			Remedy: "The agent adds rules for this. Check that it is running, and look for MUSTER-FORWARD in its log."}
	}
	f := Finding{Status: Warning, Remedy: firewallRemedy + " The check firewall lists the change."}
	var detail []string
	for _, c := range plan.Changes {
		switch {
		case c.Forwards && c.Known:
			detail = append(detail, c.Firewall+" may drop forwarded traffic, such as that from a node port to another node.")
		case c.Forwards:
			f.Status, detail = Failed, append(detail, c.Firewall+" drops pod traffic.")
		}
	}
	f.Detail = lines(detail...)
	if len(detail) > 0 {
		return f
	}
	if len(plan.Docker) > 0 {
		tables := strings.Join(plan.Docker, " and ")
		return passed("The agent lets pod traffic pass the DROP policy of " + tables + ". Explicit rules and DOCKER-USER still apply.")
	}
	return passed("No chain drops pod traffic by default, or each has Muster's rules.")
}
