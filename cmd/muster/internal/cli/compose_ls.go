package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
)

// composeListing prints the result of ls or images.
type composeListing struct {
	output cmdline.OutputFlag
	format string
	quiet  bool
	// rows begin with the header. keys are the output of --quiet.
	rows [][]string
	keys []string
}

func (l *composeListing) add(c *cobra.Command, keys string, header ...string) {
	l.rows = [][]string{header}
	l.output.Add(c)
	c.Flags().StringVar(&l.format, "format", "table", "Docker Compose's `FORMAT`: table or json")
	c.Flags().BoolVarP(&l.quiet, cmdline.QuietFlag, "q", false, "print only the "+keys)
}

func (l *composeListing) addRow(key string, cells ...string) {
	for i := range cells {
		cells[i] = printable.Escape(cells[i])
	}
	l.rows = append(l.rows, cells)
	if key != "" && !slices.Contains(l.keys, key) {
		l.keys = append(l.keys, key)
	}
}

func (l *composeListing) print(c *cobra.Command, value any) error {
	if err := cmdline.OneOf("format", l.format, "table", "json"); err != nil {
		return err
	}
	return l.output.Print(c.OutOrStdout(), value, func(out io.Writer) error {
		table := columns.NewWriter(out)
		switch {
		case l.quiet:
			for _, key := range l.keys {
				_, _ = fmt.Fprintln(table, printable.Escape(key))
			}
		case l.format == "json":
			return json.NewEncoder(out).Encode(value)
		default:
			for _, row := range l.rows {
				_, _ = fmt.Fprintln(table, strings.Join(row, "\t"))
			}
		}
		return table.Flush()
	})
}

func newComposeLs() *cobra.Command {
	var f composeFlags
	var listing composeListing
	var all bool
	var filters []string
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the Compose projects in the cluster",
		Args:  cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			wanted, err := nameFilter(filters)
			if err != nil {
				return cmdline.UsageError(err)
			}
			access, api, err := f.access.Connect()
			if err != nil {
				return err
			}
			defer api.Close()
			client := &compose.Client{API: api, Namespace: f.namespace, Access: access}
			client.Report = report.To(report.Terminal{Out: c.ErrOrStderr(), Err: c.ErrOrStderr()})
			projects, err := client.Projects(c.Context(), all)
			if err != nil {
				return err
			}
			projects = slices.DeleteFunc(projects, func(p compose.ListedProject) bool { return !wanted.MatchString(p.Name) })
			for _, p := range projects {
				listing.addRow(p.Name, p.Name, p.Status, p.Namespace, p.Health, p.Ready)
			}
			return listing.print(c, projects)
		},
	}
	c.Flags().BoolVarP(&all, "all", "a", false, "include the containers and projects that have stopped")
	c.Flags().StringArrayVar(&filters, "filter", nil, "list only the projects that match `name=REGEXP` (repeatable)")
	listing.add(c, "names of the projects", "NAME", "STATUS", "NAMESPACE", "HEALTH", "READY")
	f.add(c)
	c.Flags().Lookup("namespace").Usage = "list only the projects in this `NAMESPACE`"
	return c
}

func nameFilter(filters []string) (*regexp.Regexp, error) {
	var expressions []string
	for _, filter := range filters {
		expression, ok := strings.CutPrefix(filter, "name=")
		if !ok {
			return nil, fmt.Errorf("--filter %s: use name=REGEXP", filter)
		}
		expressions = append(expressions, expression)
	}
	return regexp.Compile(strings.Join(expressions, "|"))
}
