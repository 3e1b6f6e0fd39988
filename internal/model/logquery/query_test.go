package logquery_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/model/logquery"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

func TestInvalidQueriesNameTheProblem(t *testing.T) {
	now := timestamppb.Now()
	for want, q := range map[string]*logsv1.Query{
		"not a valid namespace":      {Namespace: "../other"},
		"limit of 1024 bytes":        {Namespace: "a", Pattern: strings.Repeat("x", 1025)},
		"limit of 1100 instructions": {Namespace: "a", Pattern: "[a-z]{900}[0-9]{900}"},
		"missing closing )":          {Namespace: "a", Pattern: "(x"},
		"limit of 10000 lines":       {Namespace: "a", Tail: proto.Int32(10001)},
		"invalid label selector":     {Namespace: "a", LabelSelector: "a in"},
		"kind and a name":            {Namespace: "a", Workload: "web"},
		"combined with follow":       {Namespace: "a", Until: now, Follow: true},
		"earlier than until":         {Namespace: "a", Since: now, Until: now},
	} {
		if _, err := logquery.Compile(q); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := logquery.Compile(&logsv1.Query{Namespace: "a", Pattern: `(?i)time(d )?out|[0-9a-f]{32}`}); err != nil {
		t.Error(err)
	}
}

func TestTailIsBoundedInBytes(t *testing.T) {
	tail, text := logquery.NewTail(1000), make([]byte, 64<<10)
	for i := range int64(1000) {
		tail.Add(&logsv1.Line{Time: timestamppb.New(time.Unix(i, 0)), Text: text})
	}
	lines, warnings := tail.Lines()
	if n := len(lines); n != 127 || lines[n-1].GetTime().GetSeconds() != 999 || len(warnings) != 1 {
		t.Errorf("%d lines, warnings %q", n, warnings)
	}
}
