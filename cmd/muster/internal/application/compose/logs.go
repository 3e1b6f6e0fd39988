package compose

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podlogs"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// clockSkew is the difference between the clocks of two machines that a search allows for.
const clockSkew = time.Minute

// LogOptions are the arguments and flags of `muster compose logs`.
type LogOptions struct {
	Selection
	// Index selects one replica, unless it is 0.
	Index int
	// Since and Until are ignored if they are zero.
	Since, Until time.Time
	// Tail is the number of lines of each container, or nil for all.
	Tail                         *int32
	Follow, Timestamps, NoPrefix bool
	// Out receives the logs.
	Out io.Writer
}

// containerID identifies a container in one pod.
type containerID struct{ podUID, name string }

// logPrinter selects and labels the lines of the current pods. The servers also have the lines of deleted pods.
type logPrinter struct {
	*Client
	LogOptions
	view *watched.View
	// known has the selected containers, and seen the time of the last line that a tail has covered.
	known map[containerID]Container
	seen  map[containerID]time.Time
	width int
	// tailing is true during the search for one container's tail.
	tailing bool
	// unwanted has the containers that are not selected.
	unwanted map[containerID]bool
}

// Logs prints the logs of the services' current pods.
func (c *Client) Logs(ctx context.Context, o LogOptions) error {
	return c.Watch(ctx, watched.RunningKinds, func(watching context.Context, v *watched.View) error {
		names, err := c.selected(v.Now(), o.Selection)
		if err != nil {
			return err
		}
		if o.File != nil { // Without a file, the logs of services that are deployed later follow too.
			if len(names) == 0 {
				return nil
			}
			o.Services = names
		}
		p := &logPrinter{
			Client:     c,
			LogOptions: o,
			view:       v,
			known:      map[containerID]Container{},
			seen:       map[containerID]time.Time{},
			unwanted:   map[containerID]bool{},
		}
		err = p.print(watching)
		if o.Follow && ctx.Err() != nil {
			return nil
		}
		return cmp.Or(err, context.Cause(watching))
	})
}

func (p *logPrinter) refresh() []Container {
	containers := slices.DeleteFunc(p.containers(p.view.Now(), p.Services), func(c Container) bool {
		return p.Index > 0 && c.index != p.Index
	})
	for _, c := range containers {
		id := containerID{c.ID, c.container}
		if p.known[id].ID == "" {
			p.known[id] = c
			p.width = max(p.width, len(c.label()))
		}
	}
	return containers
}

func (p *logPrinter) print(ctx context.Context) error {
	containers := p.refresh()
	since := time.Now()
	query := &logsv1.Query{Namespace: p.Namespace, Since: timestamp(p.Since), Until: timestamp(p.Until)}
	for _, c := range containers {
		if p.Tail == nil {
			if c.created.Before(since) {
				since = c.created
			}
			continue
		}
		one := proto.CloneOf(query) // The servers count a tail for all pods together.
		one.Pod = c.Name
		one.Container = c.container
		one.Tail = new(max(*p.Tail, 1))
		if err := p.search(ctx, one); err != nil {
			return err
		}
	}
	if !p.Follow && (p.Tail != nil || len(containers) == 0) {
		return nil
	}
	since = since.Add(-clockSkew)
	if since.After(p.Since) {
		query.Since = timestamp(since)
	}
	query.Follow = p.Follow
	query.LabelSelector = translate.LabelProject + "=" + translate.Name(p.Project)
	units, _ := p.named(p.view.Now(), p.Services)
	if len(p.Services) > 0 && len(units) == 1 {
		query.LabelSelector += "," + translate.LabelService + "=" + workload.ServiceLabel(units[0].Workload)
	}
	return p.search(ctx, query)
}

func (p *logPrinter) search(ctx context.Context, q *logsv1.Query) error {
	p.tailing = q.Tail != nil
	format := podlogs.Format{Timestamps: p.Timestamps, NoHints: true, Labeler: p}
	return podlogs.Print(ctx, logsv1.NewLogServiceClient(p.API.Conn()), q, format, p.Out, p.Report.Log())
}

// Label implements podlogs.Labeler.
func (p *logPrinter) Label(l *logsv1.Line) (string, bool) {
	id := containerID{l.GetPodUid(), l.GetContainer()}
	at := l.GetTime().AsTime()
	if p.known[id].ID == "" && !p.unwanted[id] {
		p.refresh()
		p.unwanted[id] = p.known[id].ID == ""
	}
	wanted := !p.unwanted[id] && at.After(p.seen[id])
	if p.tailing {
		p.seen[id] = at
		wanted = !p.unwanted[id] && *p.Tail > 0
	}
	if p.NoPrefix {
		return "", wanted
	}
	container := p.known[id]
	return fmt.Sprintf("%-*s  | ", p.width, container.label()), wanted
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
