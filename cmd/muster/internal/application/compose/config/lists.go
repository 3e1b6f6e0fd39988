package config

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
)

// Lists returns the values of Options.List.
func Lists() []string {
	return []string{"services", "volumes", "networks", "models", "profiles", "images", "variables", "environment"}
}

func list(p *types.Project, what string) (items []string) {
	switch what {
	case "services":
		return inDependencyOrder(p, nil, p.ServiceNames())
	case "volumes":
		return p.VolumeNames()
	case "networks":
		return p.NetworkNames()
	case "environment":
		return p.Environment.Values()
	case "images":
		return images(p)
	case "models":
		for _, model := range p.Models {
			items = append(items, model.Model)
		}
	case "profiles":
		items = p.AllServices().GetProfiles()
	}
	slices.Sort(items)
	return items
}

// inDependencyOrder appends services to ordered, each after its dependencies.
func inDependencyOrder(p *types.Project, ordered, names []string) []string {
	for _, name := range names {
		s, isEnabled := p.Services[name]
		if !isEnabled || slices.Contains(ordered, name) {
			continue
		}
		at := len(ordered) // The placeholder ends a cycle, which --no-consistency allows.
		ordered = inDependencyOrder(p, append(ordered, name), slices.Sorted(maps.Keys(s.DependsOn)))
		ordered = append(slices.Delete(ordered, at, at+1), name)
	}
	return ordered
}

func images(p *types.Project) (names []string) {
	for _, service := range p.ServiceNames() {
		s := p.Services[service]
		names = append(names, builder.ImageName(p, s))
		for _, hook := range s.PreStart {
			if hook.Image != "" && hook.Image != s.Image {
				names = append(names, hook.Image)
			}
		}
	}
	return names
}

func lines(items []string) (text []byte) {
	for _, item := range items {
		text = fmt.Appendln(text, item)
	}
	return text
}

func (o Options) renderVariables(model map[string]any) ([]byte, error) {
	variables := template.ExtractVariables(model, template.DefaultPattern)
	if o.Format != "" {
		return o.encode(variables)
	}
	var text bytes.Buffer
	table := tabwriter.NewWriter(&text, 20, 0, 3, ' ', 0)
	_, _ = fmt.Fprintln(table, "NAME\tREQUIRED\tDEFAULT VALUE\tALTERNATE VALUE")
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		v := variables[name]
		_, _ = fmt.Fprintf(table, "%s\t%t\t%s\t%s\n", name, v.Required, v.DefaultValue, v.PresenceValue)
	}
	err := table.Flush()
	return text.Bytes(), err
}
