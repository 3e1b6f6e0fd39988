package controllermanager

import (
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/sdk/controller"
)

// collectorName selects the garbage collector, which has a separate runner.
const collectorName = "garbagecollector"

// Selects reports whether a value of Config.Controllers runs the named controller.
func Selects(selection []string, name string) bool {
	return selection == nil || slices.Contains(selection, name) || (slices.Contains(selection, "all") && !slices.Contains(selection, "-"+name))
}

func selectControllers(selection []string, all []controller.Controller) ([]controller.Controller, error) {
	known := []string{collectorName}
	for _, c := range all {
		known = append(known, c.Name())
	}
	slices.Sort(known)
	for _, name := range selection {
		if name != "all" && !slices.Contains(known, strings.TrimPrefix(name, "-")) {
			return nil, fmt.Errorf("unknown controller %q: use all, or any of %s", name, strings.Join(known, ", "))
		}
		if strings.HasPrefix(name, "-") && !slices.Contains(selection, "all") {
			return nil, fmt.Errorf("%s omits a controller from all: use all,%[1]s", name)
		}
	}
	return slices.DeleteFunc(all, func(c controller.Controller) bool { return !Selects(selection, c.Name()) }), nil
}
