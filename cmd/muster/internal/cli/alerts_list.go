package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

func newAlertsList() *cobra.Command {
	var flags alertsFlags
	var output cmdline.OutputFlag
	var allRules, allNamespaces bool
	request := &alertsv1.ListRequest{}
	c := &cobra.Command{
		Use:   "list",
		Short: "List alerts, receivers and silences",
		Long: `List the pending and firing alerts, the receivers, the silences, and the rules that
have an error or a warning.

You see the alerts of the namespaces in which you have the role view. Alerts about
nodes, the cluster or several namespaces need that role in the whole cluster. Only
administrators see the receivers.`,
		Example: `  muster alerts list
  muster alerts list -n shop --rules
  muster alerts list -o json`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if allNamespaces {
				request.Namespace = ""
			}
			return flags.call(c, "list alerts", grpccall.Timeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				list, err := service.List(ctx, request)
				if err != nil {
					return err
				}
				return output.Print(c.OutOrStdout(), list,
					func(out io.Writer) error { return printAlerts(out, list, allRules, time.Now()) })
			})
		},
	}
	flags.add(c)
	output.Add(c)
	c.Flags().StringVarP(&request.Namespace, "namespace", "n", "", "list only the alerts, rules and silences of this `NAMESPACE`")
	c.Flags().BoolVarP(&allNamespaces, "all-namespaces", "A", false, "list the alerts of all namespaces, even if --namespace is set")
	c.Flags().BoolVar(&allRules, "rules", false, "list all alerting rules, also those that work")
	return c
}

func printAlerts(out io.Writer, list *alertsv1.ListResponse, allRules bool, now time.Time) error {
	sections := slices.Clone(list.GetNotices())
	switch more := int(list.GetTotal()) - len(list.GetAlerts()); {
	case !list.GetEnabled():
		sections = append(sections, "Alerts are off, because the cluster has no receiver. "+
			"An administrator can add one with `muster alerts add NAME URL`.")
	case list.GetTotal() == 0:
		sections = append(sections, "No alerts.")
	case more > 0:
		sections = append(sections, fmt.Sprintf("%d more alerts are not shown. Select a namespace with -n.", more))
	}
	rules := slices.DeleteFunc(slices.Clone(list.GetRules()), func(r *alertsv1.Rule) bool {
		return !allRules && r.GetError()+r.GetWarning() == ""
	})
	sections = append(sections,
		tableOf("ID\tNAME\tSTATE\tSEVERITY\tNAMESPACE\tAGE\tSUMMARY", list.GetAlerts(), func(a *alertsv1.Alert) []string {
			state := a.GetState()
			if a.GetSilencedUntil() != nil {
				state = "silenced"
			}
			age := duration.HumanDuration(max(now.Sub(a.GetSince().AsTime()), 0))
			return []string{a.GetId(), a.GetName(), state, a.GetSeverity(), a.GetNamespace(), age, a.GetTitle()}
		}),
		tableOf("RECEIVER\tTYPE\tNAMESPACES\tSEVERITY\tSTATE", list.GetReceivers(), func(r *alertsv1.Receiver) []string {
			kind := r.GetType()
			if r.GetIncludeLog() {
				kind += " (include-log)"
			}
			return []string{r.GetName(), kind, strings.Join(r.GetNamespaces(), ","), r.GetSeverity(),
				withReason(r.GetState(), r.GetError())}
		}),
		tableOf("SILENCE\tNAMESPACE\tMATCHES\tLEFT\tAUTHOR\tCOMMENT", list.GetSilences(), func(s *alertsv1.Silence) []string {
			left := duration.HumanDuration(max(s.GetExpires().AsTime().Sub(now), 0))
			return []string{s.GetId(), s.GetNamespace(), silenceMatches(s), left, s.GetAuthor(), s.GetComment()}
		}),
		tableOf("RULE\tNAMESPACE\tSOURCE\tSTATE", rules, func(r *alertsv1.Rule) []string {
			return []string{r.GetName(), r.GetNamespace(), r.GetSource(), withReason(r.GetState(), cmp.Or(r.GetError(), r.GetWarning()))}
		}),
	)
	_, err := fmt.Fprintln(out, strings.Join(slices.DeleteFunc(sections, func(text string) bool { return text == "" }), "\n\n"))
	return err
}

// tableOf returns "" if there are no items.
func tableOf[T any](header string, items []T, cells func(T) []string) string {
	if len(items) == 0 {
		return ""
	}
	var text strings.Builder
	w := columns.NewWriter(&text)
	_, _ = fmt.Fprint(w, header)
	for _, item := range items {
		row := cells(item)
		for i, cell := range row {
			row[i] = cmp.Or(printable.Escape(cell), "-")
		}
		_, _ = fmt.Fprint(w, "\n"+strings.Join(row, "\t"))
	}
	_ = w.Flush() // A builder does not fail.
	return text.String()
}

func withReason(state, reason string) string { return strings.TrimSuffix(state+": "+reason, ": ") }

func silenceMatches(s *alertsv1.Silence) string {
	matches := s.GetAlert()
	for _, name := range slices.Sorted(maps.Keys(s.GetLabels())) {
		matches += " " + name + "=" + s.GetLabels()[name]
	}
	return cmp.Or(strings.TrimSpace(matches), "all")
}
