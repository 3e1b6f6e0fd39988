package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/template"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/text/columns"
)

// composePsFlags are the flags of `muster compose ps`.
type composePsFlags struct {
	composeFlags
	output               cmdline.OutputFlag
	all, quiet, services bool
	orphans              bool
	format, filter       string
	states               []string
}

func newComposePs() *cobra.Command {
	var f composePsFlags
	c := &cobra.Command{Use: "ps [SERVICE...]", Short: "List a Compose project's containers", RunE: f.run}
	flags := c.Flags()
	flags.BoolVarP(&f.all, "all", "a", false, "include the containers that do not run, and those of run")
	flags.BoolVarP(&f.quiet, cmdline.QuietFlag, "q", false, "print only the names of the pods")
	flags.BoolVar(&f.services, "services", false, "print only the names of the services")
	flags.StringVar(&f.format, "format", "table",
		"Docker Compose's `FORMAT`: table, json for one object per line, or a Go template such as '{{.Name}}'")
	flags.StringArrayVar(&f.states, "status", nil,
		"list only containers in this `STATE`: created, running, restarting, exited or removing (repeatable)")
	flags.StringVar(&f.filter, "filter", "", "list only containers in one state, as `status=STATE`")
	flags.BoolVar(&f.orphans, "orphans", true, "include the services that the Compose file and the active profiles do not enable")
	f.output.Add(c)
	f.add(c)
	acceptFlags(c, "no-trunc")
	return c
}

// composeStates includes two states of Docker that no pod has.
var composeStates = []string{compose.Created, compose.Running, compose.Restarting, compose.Exited, compose.Removing, "paused", "dead"}

// parseStates adds --filter to the values of --status, and checks them.
func (f *composePsFlags) parseStates() error {
	if state, ok := strings.CutPrefix(f.filter, "status="); ok {
		f.states = append(f.states, state)
	} else if f.filter != "" {
		return cmdline.UsageError(fmt.Errorf("--filter %s: use status=STATE", f.filter))
	}
	for _, state := range f.states {
		if err := cmdline.OneOf("status", state, composeStates...); err != nil {
			return err
		}
	}
	return nil
}

func (f *composePsFlags) run(c *cobra.Command, services []string) error {
	if err := f.parseStates(); err != nil {
		return err
	}
	line, err := f.lineFormat()
	if err != nil {
		return err
	}
	return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
		selection := compose.Selection{File: file, Services: services}
		if f.orphans && len(services) == 0 {
			selection.File = nil
		}
		containers, err := client.Ps(ctx, selection, f.all || len(f.states) > 0)
		if err != nil {
			return err
		}
		containers = slices.DeleteFunc(containers, func(c compose.Container) bool {
			return len(f.states) > 0 && !slices.Contains(f.states, c.State)
		})
		slices.SortStableFunc(containers, func(a, b compose.Container) int { return strings.Compare(a.Service, b.Service) })
		if f.services {
			containers = slices.CompactFunc(containers, func(a, b compose.Container) bool { return a.Service == b.Service })
		}
		return f.output.Print(c.OutOrStdout(), containers, func(out io.Writer) error {
			if line == nil {
				return compose.PrintContainers(columns.NewWriter(out), containers)
			}
			for _, container := range containers {
				if err := line.Execute(out, container); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// lineFormat returns the template for one container, or nil for a table.
func (f *composePsFlags) lineFormat() (*template.Template, error) {
	text := strings.ReplaceAll(strings.TrimPrefix(f.format, "table "), `\t`, "\t")
	switch {
	case f.services:
		text = "{{.Service}}"
	case f.quiet:
		text = "{{.Name}}"
	case text == "json":
		text = "{{json .}}"
	case text == "table":
		return nil, nil
	case !strings.Contains(text, "{{"):
		return nil, cmdline.OneOf("format", text, "table", "json", "a Go template")
	}
	encode := func(value any) (string, error) {
		encoded, err := json.Marshal(value)
		return string(encoded), err
	}
	line, err := template.New("--format").Funcs(template.FuncMap{"json": encode}).Parse(text + "\n")
	if err != nil {
		return nil, cmdline.UsageError(err)
	}
	return line, nil
}
