// Package podlogs runs the search of `muster logs` and prints its result.
package podlogs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/process/wait"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

const (
	// retryInterval is the delay before a following search is resumed.
	retryInterval = time.Second
	// overlap is how far a resumed search goes back, because one node's lines can arrive later than another's.
	overlap = time.Minute
)

// Select restricts a query to POD or KIND/NAME.
func Select(q *logsv1.Query, target string) error {
	kind, name, ok := strings.Cut(target, "/")
	if !ok {
		kind, name = "pod", target
	}
	if kind == "" || name == "" || strings.Contains(name, "/") {
		return fmt.Errorf("%q is neither a pod name nor KIND/NAME, such as deploy/web", target)
	}
	kind, _, _ = strings.Cut(strings.ToLower(kind), ".") // deployment.apps, as kubectl prints it
	switch kind {
	case "po", "pod", "pods":
		q.Pod = name
		return nil
	case "svc", "service", "services":
		return errors.New("a Service has no logs: name its workload, such as deploy/" + name + ", or pass its selector to --selector")
	case "deploy", "deployments":
		kind = "deployment"
	case "sts", "statefulsets":
		kind = "statefulset"
	case "ds", "daemonsets":
		kind = "daemonset"
	case "rs", "replicasets":
		kind = "replicaset"
	case "rc", "replicationcontrollers":
		kind = "replicationcontroller"
	case "cj", "cronjobs":
		kind = "cronjob"
	case "jobs":
		kind = "job"
	}
	q.WorkloadKind, q.Workload = kind, name
	return nil
}

// session is the state of Print across the searches that a lost server causes.
type session struct {
	query    *logsv1.Query
	format   Format
	out      *bufio.Writer
	notices  io.Writer
	caughtUp bool
	warned   bool
	// floor is the time before which nothing is to be printed, and newest that of the newest line.
	floor, newest time.Time
	// printed has the time of each node's last line, and resumed is its copy from the start of this search.
	printed, resumed map[string]time.Time
}

// Print writes the selected lines to out, and warnings and hints to notices. A following search continues on
// another server if its server fails, and returns nil when ctx ends.
func Print(ctx context.Context, client logsv1.LogServiceClient, q *logsv1.Query, format Format, out, notices io.Writer) error {
	s := &session{query: q, format: format, out: bufio.NewWriter(out), notices: notices, printed: map[string]time.Time{}}
	for announced := false; ; {
		responded, err := s.search(ctx, client, q)
		switch code := status.Code(err); {
		case err == nil, ctx.Err() != nil && q.GetFollow():
			return nil
		case (code != codes.Unavailable && code != codes.DeadlineExceeded) || !s.caughtUp:
			return errors.New(escape(grpccall.Wrap("search logs", err).Error()))
		case responded || !announced:
			announced = true
			s.notice("Warning: the connection to the server was lost; reconnecting")
		}
		if !wait.Sleep(ctx, retryInterval) {
			return nil
		}
		q = s.resume()
	}
}

func (s *session) search(ctx context.Context, client logsv1.LogServiceClient, q *logsv1.Query) (responded bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Opening the stream waits for a connection. From then on, the server's limits apply.
	connecting := time.AfterFunc(grpccall.Timeout, cancel)
	stream, err := client.Search(ctx, &logsv1.SearchRequest{Query: q})
	if !connecting.Stop() {
		return false, status.Error(codes.Unavailable, grpccall.ErrNoResponse.Error())
	}
	for err == nil {
		var response *logsv1.SearchResponse
		if response, err = stream.Recv(); err == nil {
			responded, err = true, s.print(response)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return responded, err
}

func (s *session) print(response *logsv1.SearchResponse) error {
	for _, l := range response.GetLines() {
		at := l.GetTime().AsTime()
		if !at.After(s.resumed[l.GetNode()]) {
			continue
		}
		s.printed[l.GetNode()] = at
		if at.After(s.newest) {
			s.newest = at
		}
		if s.floor.IsZero() {
			s.floor = at
		}
		s.format.write(s.out, l)
	}
	if err := s.out.Flush(); err != nil {
		return err
	}
	for _, warning := range response.GetWarnings() {
		s.warned = true
		s.notice("Warning: " + warning)
	}
	if c := response.GetCaughtUp(); c != nil && !s.caughtUp {
		s.caughtUp = true
		if len(s.printed) == 0 {
			s.floor = c.GetTime().AsTime()
			s.hint(explainEmpty(s.query, c.GetPods(), s.warned))
		}
	}
	return nil
}

// resume returns the query that continues after the printed lines.
func (s *session) resume() *logsv1.Query {
	s.resumed = maps.Clone(s.printed)
	since := s.newest.Add(-overlap)
	if since.Before(s.floor) {
		since = s.floor
	}
	q := proto.CloneOf(s.query)
	q.Tail = nil
	if since.After(q.GetSince().AsTime()) {
		q.Since = timestamppb.New(since)
	}
	return q
}

func (s *session) notice(text string) {
	if text != "" {
		_, _ = fmt.Fprintln(s.notices, escape(text))
	}
}

func (s *session) hint(text string) {
	if !s.format.NoHints {
		s.notice(text)
	}
}

// explainEmpty says why a search has found no lines, given the number of selected pods with logs, and
// whether the server has warned of missing lines.
func explainEmpty(q *logsv1.Query, pods int32, warned bool) string {
	var text, hint string
	switch {
	case pods > 0 && q.Tail != nil && q.GetTail() == 0:
		return ""
	case pods == 1:
		text, hint = "1 pod has logs, but no lines match.", " Check --since, --until and --grep."
	case pods > 1:
		text, hint = fmt.Sprintf("%d pods have logs, but no lines match.", pods), " Check --since, --until and --grep."
	default:
		text, hint = "No logs found", " Check the name and the namespace; logs of deleted pods expire."
		if q.GetPod() != "" {
			text, hint = text+" for pod "+q.GetPod(), hint+" For a workload, use KIND/NAME, such as deploy/"+q.GetPod()+"."
		}
		if q.GetWorkload() != "" {
			text += " for " + q.GetWorkloadKind() + "/" + q.GetWorkload()
		}
		if q.GetLabelSelector() != "" {
			text += " with labels " + q.GetLabelSelector()
		}
		if q.GetContainer() != "" {
			text += " (container " + q.GetContainer() + ")"
		}
		text += " in namespace " + q.GetNamespace() + "."
	}
	switch {
	case q.GetFollow():
		hint = " Waiting for new lines."
	case warned:
		hint = " The result is incomplete; see the warnings."
	}
	return text + hint
}
