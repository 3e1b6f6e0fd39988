package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/text/printable"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
)

// dismissFor is the longest duration of a silence.
const dismissFor = 366 * 24 * time.Hour

// describeNotices returns the lines of the notices, or "".
func describeNotices(notices []*viewv1.Problem) string {
	var text strings.Builder
	line := func(format string, arguments ...any) {
		text.WriteString(printable.Escape(fmt.Sprintf(format, arguments...)) + "\n")
	}
	for _, n := range notices {
		title := n.GetTitle()
		if namespace := n.GetSubject().GetNamespace(); namespace != "" {
			title += " (namespace " + namespace + ")"
		}
		line("")
		line("NOTICE    %s", title)
		line("          %s", n.GetExplanation())
		line("          Next: %s", n.GetNextStep())
		for _, command := range commandsOf(n) {
			line("          $ %s", command)
		}
		line("          To hide this notice: muster status --dismiss %s", n.GetId())
	}
	return text.String()
}

// commandsOf returns the commands of a problem and of its actions.
func commandsOf(p *viewv1.Problem) []string {
	commands := []string{p.GetCommand()}
	for _, action := range p.GetActions() {
		commands = append(commands, action.GetCommand())
	}
	return slices.Compact(slices.DeleteFunc(commands, func(command string) bool { return command == "" }))
}

// dismissNotice adds the silence that hides a notice.
func dismissNotice(ctx context.Context, out io.Writer, client *sdk.Client, namespace, id string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*grpccall.Timeout) // The server may wait for nodes.
	defer cancel()
	notice, err := findNotice(ctx, client, namespace, id)
	if err != nil {
		return err
	}
	added, err := alertsv1.NewAlertServiceClient(client.Conn()).AddSilence(ctx, &alertsv1.AddSilenceRequest{
		Namespace: notice.GetSubject().GetNamespace(),
		Alert:     notice.GetCause(),
		Labels:    map[string]string{finding.NoticeLabel: id},
		Duration:  durationpb.New(dismissFor),
		Comment:   "A dismissed notice",
	})
	if err != nil {
		return grpccall.Wrap("dismiss notice", err)
	}
	_, err = fmt.Fprintf(out, "The notice is hidden for a year. To show it again, run `muster alerts unsilence %s`.\n", added.GetSilence().GetId())
	return err
}

func findNotice(ctx context.Context, client *sdk.Client, namespace, id string) (*viewv1.Problem, error) {
	stream, err := viewv1.NewViewServiceClient(client.Conn()).WatchProblems(ctx, &viewv1.WatchProblemsRequest{Namespace: namespace})
	if err != nil {
		return nil, grpccall.Wrap("list notices", err)
	}
	response, err := stream.Recv()
	if err != nil {
		return nil, grpccall.Wrap("list notices", err)
	}
	at := slices.IndexFunc(response.GetNotices(), func(n *viewv1.Problem) bool { return n.GetId() == id })
	if at < 0 {
		return nil, fmt.Errorf("there is no notice %q, or it is already dismissed: see `muster status`", id)
	}
	return response.GetNotices()[at], nil
}
