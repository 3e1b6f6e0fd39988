package history

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/text/columns"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// IsWorkload reports whether an object controls pods, and has no controller as a rule.
func (o Object) IsWorkload() bool {
	return slices.Contains([]string{"deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch", "jobs.batch"}, o.Resource)
}

// Events returns the newest Events that match a query, newest first, and warns of gaps.
func (c Client) Events(ctx context.Context, query *historyv1.ListEventsRequest, limit int) (*historyv1.ListEventsResponse, error) {
	out, seen := &historyv1.ListEventsResponse{}, map[string]bool{}
	var gaps []string
	query.Limit = uint32(min(limit, maxPage-1) + 1)
	for more := true; more && len(out.GetEvents()) <= limit; more = query.GetPageToken() != "" {
		var page *historyv1.ListEventsResponse
		err := c.call(ctx, "read events", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
			page, err = historyv1.NewHistoryServiceClient(conn).ListEvents(ctx, query)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, e := range page.GetEvents() {
			if !seen[e.GetUid()] {
				seen[e.GetUid()], out.Events = true, append(out.Events, e)
			}
		}
		if query.GetPageToken() == "" {
			out.Gaps, out.RetainedSince = page.GetGaps(), page.GetRetainedSince()
		}
		gaps, query.PageToken = describeGaps(gaps, page.GetGaps(), true), page.GetNextPageToken()
	}
	c.warn(gaps...)
	if len(out.GetEvents()) > limit {
		out.Events = out.GetEvents()[:limit]
		c.warn("older events are not shown; use --limit or --until")
	}
	return out, nil
}

// PrintEvents writes a table of Events, oldest first as kubectl does.
func PrintEvents(out io.Writer, events []*historyv1.Event, withNamespaces bool) error {
	w := columns.NewWriter(out)
	row(w, "LAST SEEN", "COUNT", "TYPE", "REASON", "OBJECT", "MESSAGE")
	for _, e := range slices.Backward(events) {
		object := Entry{Kind: e.GetKind(), Namespace: e.GetNamespace(), Name: e.GetName()}.object(withNamespaces)
		row(w, localTime(e.GetLastTime()), fmt.Sprint(max(e.GetCount(), 1)), e.GetType(), e.GetReason(), object, strings.TrimSpace(e.GetMessage()))
	}
	return w.Flush()
}
