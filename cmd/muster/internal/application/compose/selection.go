package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
)

// Relation is what a command adds to the services that the user names.
type Relation int

// The relations follow depends_on through any number of enabled services.
const (
	Alone Relation = iota
	Dependencies
	// RestartingDependents are the services that depend on them with restart: true.
	RestartingDependents
)

// Selection says which services a command acts on, by Docker Compose's rules. Without names, these are the services of
// the active profiles. A named service activates its profiles. Without a file, every deployed service is enabled.
type Selection struct {
	// File is nil if the command has only the project's name.
	File     *File
	Services []string
	With     Relation
	// Orphans adds the deployed services that the file does not declare.
	Orphans bool
}

// serviceGraph has the dependencies of each enabled service.
type serviceGraph map[string]types.DependsOnConfig

// Names returns the selected services of the file, sorted.
func (sel Selection) Names() ([]string, error) {
	for _, name := range sel.Services {
		if !sel.File.Declares(name) {
			return nil, sel.File.unknownService(name)
		}
	}
	return sel.from(sel.enabled()), nil
}

func (f File) unknownService(name string) error {
	declared := slices.Sorted(maps.Keys(f.AllServices()))
	return fmt.Errorf("no such service: %s: the Compose file has %s", name, listServices(declared))
}

func listServices(names []string) string { return cmp.Or(strings.Join(names, ", "), "no services") }

// selected returns the selected services, sorted. A service of the file need not be deployed, and a deployed service
// can be named although it has left the file.
func (c *Client) selected(s watched.Snapshot, sel Selection) ([]string, error) {
	deployed := graphOf(slices.Concat(c.OneOffs(s), c.Deployed(s)))
	for _, name := range sel.Services {
		switch {
		case deployed[name] != nil:
		case sel.File == nil:
			return nil, fmt.Errorf("service %s is not deployed: project %s in namespace %s has %s",
				name, c.Project, c.Namespace, listServices(slices.Sorted(maps.Keys(deployed))))
		case !sel.File.Declares(name):
			return nil, sel.File.unknownService(name)
		}
	}
	if sel.File == nil {
		return sel.from(deployed), nil
	}
	names := sel.from(sel.enabled())
	for name := range deployed {
		if sel.Orphans && !sel.File.Declares(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func graphOf(units []*unit.Unit) serviceGraph {
	graph := serviceGraph{}
	for _, u := range units {
		for _, svc := range u.Services {
			graph[svc.Name] = types.DependsOnConfig{}
			for _, d := range svc.DependsOn {
				graph[svc.Name][d.Service] = types.ServiceDependency{Restart: d.Restart}
			}
			if svc.Name != u.Name() { // The service has joined the namespaces of the pod's first service.
				graph[svc.Name][u.Name()] = types.ServiceDependency{Restart: true}
			}
		}
	}
	return graph
}

func (sel Selection) enabled() serviceGraph {
	graph := serviceGraph{}
	for name, config := range sel.File.Services {
		graph[name] = config.DependsOn
	}
	var profiles []string
	for _, name := range sel.Services {
		profiles = append(profiles, sel.File.DisabledServices[name].Profiles...)
	}
	for name, config := range sel.File.DisabledServices {
		if config.HasProfile(profiles) {
			graph[name] = config.DependsOn
		}
	}
	return graph
}

func (sel Selection) from(graph serviceGraph) []string {
	if len(sel.Services) == 0 {
		return slices.Sorted(maps.Keys(graph))
	}
	names := slices.Clone(sel.Services)
	for i := 0; i < len(names); i++ {
		for other := range graph {
			if sel.With.adds(graph, names[i], other) && !slices.Contains(names, other) {
				names = append(names, other)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// adds reports whether a selected service brings another service with it.
func (r Relation) adds(graph serviceGraph, selected, other string) bool {
	_, isDependency := graph[selected][other]
	switch r {
	case Dependencies:
		return isDependency
	case RestartingDependents:
		return graph[other][selected].Restart
	}
	return false
}

// named returns the deployed units that have the services, or all units if there are no names.
func (c *Client) named(s watched.Snapshot, names []string) ([]*unit.Unit, error) {
	selected, err := c.selected(s, Selection{Services: names})
	return c.UnitsOf(s, selected), err
}
