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
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/printable"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

func newAlertsHistory() *cobra.Command {
	var flags alertsFlags
	var output cmdline.OutputFlag
	var since, until cmdline.Time
	var allNamespaces bool
	request := &alertsv1.HistoryRequest{}
	c := &cobra.Command{
		Use:   "history [ID | NAME]",
		Short: "Show which alerts fired, and who was told",
		Long: `Show which alerts fired, for how long, and which receivers were told, newest first.
With the ID or the name of an alert, the command prints its causes, the affected
workloads, its silences and each delivery.

The cluster keeps the last 1,000 resolved alerts for up to 30 days. You see the same
namespaces as in ` + "`muster alerts list`" + `. Only administrators see the receivers' names.`,
		Example: `  muster alerts history --since 12h
  muster alerts history CrashLoop -n shop
  muster alerts history -o json`,
		Args: receiverArgs(0, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if allNamespaces {
				request.Namespace = ""
			}
			request.Alert = strings.Join(args, "")
			request.Since = timestampOf(&since)
			request.Until = timestampOf(&until)
			return flags.call(c, "read alert history", grpccall.Timeout, func(ctx context.Context, service alertsv1.AlertServiceClient) error {
				history, err := service.History(ctx, request)
				if err != nil {
					return err
				}
				return output.Print(c.OutOrStdout(), history,
					func(out io.Writer) error { return printIncidents(out, request, history, time.Now()) })
			})
		},
	}
	flags.add(c)
	output.Add(c)
	c.Flags().StringVarP(&request.Namespace, "namespace", "n", "", "show only the alerts of this `NAMESPACE`")
	c.Flags().BoolVarP(&allNamespaces, "all-namespaces", "A", false, "show the alerts of all namespaces, even if --namespace is set")
	c.Flags().Var(&since, "since", "show the alerts that were firing from this `TIME` on: "+cmdline.TimeFormats)
	c.Flags().Var(&until, "until", "show the alerts that were firing up to this `TIME`: "+cmdline.TimeFormats)
	return c
}

func printIncidents(out io.Writer, request *alertsv1.HistoryRequest, history *alertsv1.HistoryResponse, now time.Time) error {
	sections := slices.Clone(history.GetNotices())
	switch {
	case history.GetTotal() == 0:
		sections = append(sections, noIncidents(request))
	case request.GetAlert() != "":
		for _, incident := range history.GetIncidents() {
			sections = append(sections, describeIncident(incident, now))
		}
	default:
		const header = "FIRED\tDURATION\tID\tNAME\tSEVERITY\tNAMESPACE\tNOTIFIED\tSUMMARY"
		sections = append(sections, tableOf(header, history.GetIncidents(), func(i *alertsv1.Incident) []string {
			return []string{
				incidentTime(i.GetFired(), now), incidentDuration(i, now), i.GetId(), i.GetName(),
				i.GetSeverity(), i.GetNamespace(), incidentNotified(i), incidentSummary(i),
			}
		}))
	}
	if more := int(history.GetTotal()) - len(history.GetIncidents()); more > 0 {
		sections = append(sections, fmt.Sprintf("%d older alerts are not shown. Select them with --until or -n.", more))
	}
	_, err := fmt.Fprintln(out, strings.Join(sections, "\n\n"))
	return err
}

// noIncidents describes an empty result, which may be due to a mistyped name or to the limits of the history.
func noIncidents(request *alertsv1.HistoryRequest) string {
	text := "The history has no alert"
	if request.GetAlert() != "" {
		text += fmt.Sprintf(" with the ID or name %q", request.GetAlert())
	}
	if request.GetNamespace() != "" {
		text += " in namespace " + request.GetNamespace()
	}
	if request.GetSince() != nil || request.GetUntil() != nil {
		text += " in that period"
	}
	return text + "."
}

// incidentTime uses the time zone of now.
func incidentTime(t *timestamppb.Timestamp, now time.Time) string {
	return t.AsTime().In(now.Location()).Format(time.DateTime)
}

func incidentDuration(i *alertsv1.Incident, now time.Time) string {
	fired := i.GetFired().AsTime()
	if i.GetResolved() == nil {
		return duration.HumanDuration(max(now.Sub(fired), 0)) + " (firing)"
	}
	return duration.HumanDuration(max(i.GetResolved().AsTime().Sub(fired), 0))
}

// incidentNotified names the receivers that were told, and those whose last delivery failed. For a user who may not see
// the names, it counts the deliveries.
func incidentNotified(i *alertsv1.Incident) string {
	byReceiver := map[string]string{}
	var sent, failed int
	for _, d := range i.GetDeliveries() {
		name := d.GetReceiver()
		switch {
		case name == "" && d.GetFailed():
			failed++
		case name == "":
			sent++
		case d.GetFailed():
			byReceiver[name] = name + " (failed)"
		default:
			byReceiver[name] = name
		}
	}
	words := slices.Sorted(maps.Values(byReceiver))
	if sent > 0 {
		words = append(words, fmt.Sprintf("%d sent", sent))
	}
	if failed > 0 {
		words = append(words, fmt.Sprintf("%d failed", failed))
	}
	if len(i.GetSilenced()) > 0 {
		words = append(words, "(silenced)")
	}
	return strings.Join(words, ", ")
}

func incidentSummary(i *alertsv1.Incident) string {
	var titles []string
	for _, cause := range i.GetCauses() {
		titles = append(titles, cause.GetTitle())
	}
	return strings.Join(slices.Compact(titles), "; then ")
}

// incidentEvent is a line in the timeline of an incident.
type incidentEvent struct {
	at           *timestamppb.Timestamp
	what, detail string
}

func describeIncident(i *alertsv1.Incident, now time.Time) string {
	heading := fmt.Sprintf("%s %s, %s, %s", i.GetId(), i.GetName(), i.GetSeverity(), incidentDuration(i, now))
	lines := []string{printable.Escape(heading)}
	victims := slices.Clone(i.GetVictims())
	if more := int(i.GetVictimsTotal()) - len(victims); more > 0 {
		victims = append(victims, fmt.Sprintf("and %d more", more))
	}
	if len(victims) > 0 {
		lines = append(lines, "Affected: "+printable.Escape(strings.Join(victims, ", ")))
	}
	lines = append(lines, tableOf("TIME\tEVENT\tDETAIL", incidentEvents(i), func(e incidentEvent) []string {
		return []string{incidentTime(e.at, now), e.what, e.detail}
	}))
	return strings.Join(lines, "\n")
}

// incidentEvents returns the timeline, oldest first.
func incidentEvents(i *alertsv1.Incident) (events []incidentEvent) {
	what := "fired"
	for _, cause := range i.GetCauses() {
		events = append(events, incidentEvent{cause.GetTime(), what, withReason(cause.GetTitle(), cause.GetExplanation())})
		what = "cause changed"
	}
	for _, period := range i.GetSilenced() {
		events = append(events, incidentEvent{at: period.GetStart(), what: "silenced"})
		if period.GetEnd() != nil && !period.GetEnd().AsTime().Equal(i.GetResolved().AsTime()) {
			events = append(events, incidentEvent{at: period.GetEnd(), what: "silence ended"})
		}
	}
	if i.GetResolved() != nil {
		events = append(events, incidentEvent{at: i.GetResolved(), what: "resolved"})
	}
	for _, d := range i.GetDeliveries() {
		message := d.GetKind() + " to " + cmp.Or(d.GetReceiver(), "a receiver")
		event := incidentEvent{d.GetTime(), "sent", withReason(message, d.GetError())}
		if d.GetFailed() {
			event.what = "delivery failed"
		}
		events = append(events, event)
	}
	slices.SortStableFunc(events, func(a, b incidentEvent) int { return cmp.Compare(a.at.GetSeconds(), b.at.GetSeconds()) })
	return events
}
