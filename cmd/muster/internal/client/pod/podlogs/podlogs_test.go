package podlogs_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podlogs"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// server returns one response for each search, and fails after all but the last.
type server struct {
	grpc.ClientStream
	responses []*logsv1.SearchResponse
	queries   []*logsv1.Query
	sent      int
}

func (s *server) Search(_ context.Context, r *logsv1.SearchRequest, _ ...grpc.CallOption) (logsv1.LogService_SearchClient, error) {
	s.queries = append(s.queries, r.GetQuery())
	return s, nil
}

func (s *server) Recv() (*logsv1.SearchResponse, error) {
	switch {
	case s.sent < len(s.queries):
		s.sent++
		return s.responses[s.sent-1], nil
	case s.sent < len(s.responses):
		return nil, status.Error(codes.Unavailable, "killed")
	}
	return nil, io.EOF
}

func line(node string, second int64, text string) *logsv1.Line {
	return &logsv1.Line{Time: timestamppb.New(time.Unix(second, 0)), Node: node, Pod: "web-1", Container: "main", Text: []byte(text)}
}

func response(lines ...*logsv1.Line) *logsv1.SearchResponse {
	return &logsv1.SearchResponse{Lines: lines, CaughtUp: &logsv1.CaughtUp{Time: timestamppb.Now()}}
}

func (s *server) print(t *testing.T, q *logsv1.Query, format podlogs.Format) (out, notices string) {
	t.Helper()
	var stdout, stderr strings.Builder
	if err := podlogs.Print(t.Context(), s, q, format, &stdout, &stderr); err != nil {
		t.Fatal(err)
	}
	return stdout.String(), stderr.String()
}

func TestLogsCannotControlTheTerminal(t *testing.T) {
	const text = "\x1b[31mred\x1b[0m\té\x1b]0;title\a\r\u009b\u202e\x7f\xff\r"
	for format, want := range map[podlogs.Format]string{
		{Prefix: true}: "[web-1/main] red\té" + `\x1b]0;title\a\r\u009b\u202e\x7f\xff` + "\n",
		{JSON: true}:   `"text":"\u001b[31mred\u001b[0m\té\u001b]0;title\u0007\r\u009b\u202e\u007f`,
	} {
		s := &server{responses: []*logsv1.SearchResponse{response(line("a", 1, text))}}
		if got, _ := s.print(t, &logsv1.Query{}, format); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFollowResumesOnAnotherServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{responses: []*logsv1.SearchResponse{
			response(line("a", 1, "a1"), line("a", 3, "a3")),
			response(line("a", 1, "a1"), line("b", 2, "b2"), line("a", 3, "a3"), line("a", 4, "a4")),
		}}
		out, notices := s.print(t, &logsv1.Query{Follow: true, Tail: proto.Int32(10)}, podlogs.Format{})
		if out != "a1\na3\nb2\na4\n" || !strings.Contains(notices, "reconnecting") {
			t.Errorf("got %q and %q", out, notices)
		}
		if q := s.queries[1]; q.Tail != nil || q.GetSince().GetSeconds() != 1 {
			t.Errorf("resumed with %v", q)
		}
	})
}

func TestEmptyResultIsExplained(t *testing.T) {
	for target, want := range map[string]string{
		"web":                  "No logs found for pod web in namespace shop. Check the name and the namespace; logs of deleted pods expire. For a workload, use KIND/NAME, such as deploy/web.",
		"sts/db":               "No logs found for statefulset/db in namespace shop.",
		"deployment.apps/shop": "No logs found for deployment/shop in",
	} {
		q, s := &logsv1.Query{Namespace: "shop"}, &server{responses: []*logsv1.SearchResponse{response()}}
		if err := podlogs.Select(q, target); err != nil {
			t.Fatal(err)
		}
		if out, notices := s.print(t, q, podlogs.Format{}); out != "" || !strings.HasPrefix(notices, want) {
			t.Errorf("%s: got %q and %q", target, out, notices)
		}
	}
}

func TestNoHintsKeepsOnlyWarnings(t *testing.T) {
	s := &server{responses: []*logsv1.SearchResponse{response()}}
	s.responses[0].Warnings = []string{"logs from node a are missing"}
	if _, notices := s.print(t, &logsv1.Query{Pod: "web"}, podlogs.Format{NoHints: true}); notices != "Warning: logs from node a are missing\n" {
		t.Errorf("got %q", notices)
	}
}

func TestEmptyResultWithAMissingNodeDoesNotBlameTheName(t *testing.T) {
	s := &server{responses: []*logsv1.SearchResponse{response()}}
	s.responses[0].Warnings = []string{"logs from node a are missing"}
	if _, notices := s.print(t, &logsv1.Query{Pod: "web"}, podlogs.Format{}); !strings.HasSuffix(notices, "incomplete; see the warnings.\n") {
		t.Errorf("got %q", notices)
	}
}
