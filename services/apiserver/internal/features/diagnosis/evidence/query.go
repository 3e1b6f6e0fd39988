package evidence

import (
	"context"
	"errors"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/timeseries"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

const (
	// maxPorts is the agent's limit for one request.
	maxPorts = 1000
	// Of the last readLines of a log, shownLines are kept, with lineBytes each. A longer tail than readBytes is omitted.
	readLines, shownLines = 60, 10
	lineBytes, readBytes  = 300, 1 << 20
)

// responses has what a node has reported.
type responses struct {
	measured *measurements
	past     map[routeKey]*past
	ports    map[diagnosis.PodPort]diagnosis.PortState
	logs     map[diagnosis.Log][]string

	throttled map[diagnosis.PodContainer]float64
	activity  map[diagnosis.Period]diagnosis.Activity
}

// query makes all calls to a node over one connection. After an error, it returns what it has.
func query(ctx context.Context, name string, wanted *wants, connect Connect) (got responses, err error) {
	conn, err := connect(ctx, name)
	if err != nil {
		return got, err
	}
	defer func() { _ = conn.Close() }()
	var measureErr error // A broken metrics history must not hide the ports and logs.
	if wanted.measurements {
		measured, err := measure(ctx, timeseries.Remote(conn), name, time.Now())
		if err == nil || status.Code(err) == codes.Unimplemented { // The node's metrics history may be disabled.
			got.measured = &measured
		} else {
			measureErr = err
		}
	}
	agent := agentv1.NewAgentServiceClient(conn)
	if got.ports, err = inspect(ctx, agent, slices.Collect(maps.Keys(wanted.ports))); err != nil {
		return got, err
	}
	got.logs = map[diagnosis.Log][]string{}
	for log := range wanted.logs {
		if log.Workload.Name != "" {
			got.logs[log] = searchArchive(ctx, logsv1.NewNodeLogServiceClient(conn), log)
			continue
		}
		got.logs[log] = tail(ctx, agent, log, nil)
	}
	got.throttled = map[diagnosis.PodContainer]float64{}
	for container := range wanted.throttled {
		got.throttled[container] = throttling(ctx, timeseries.Remote(conn), container, time.Now())
	}
	got.activity = map[diagnosis.Period]diagnosis.Activity{}
	for period := range wanted.activity {
		activity, err := activityIn(ctx, conn, period, time.Now())
		if err != nil {
			return got, err
		}
		got.activity[period] = activity
	}
	if len(wanted.past) > 0 && measureErr == nil {
		got.past, measureErr = readPast(ctx, timeseries.Remote(conn), wanted.past, time.Now())
	}
	return got, measureErr
}

func inspect(ctx context.Context, agent agentv1.AgentServiceClient, ports []diagnosis.PodPort) (map[diagnosis.PodPort]diagnosis.PortState, error) {
	if len(ports) == 0 {
		return nil, nil
	}
	ports = ports[:min(len(ports), maxPorts)]
	request := &agentv1.InspectPortsRequest{}
	for _, p := range ports {
		request.Ports = append(request.Ports, &agentv1.PodPort{Namespace: p.Namespace, Pod: p.Pod, Port: uint32(p.Port)})
	}
	response, err := agent.InspectPorts(ctx, request)
	if err != nil {
		return nil, err
	}
	states := map[diagnosis.PodPort]diagnosis.PortState{}
	for i, p := range ports {
		states[p] = diagnosis.PortState{}
		if results := response.GetResults(); i < len(results) && results[i].GetInspected() {
			states[p] = diagnosis.PortState{At: time.Now(), Refusal: results[i].GetRefusal()}
		}
	}
	return states, nil
}

// tail returns the last lines of a log, or nil if they cannot be read. A problem is still worth showing without them.
// since may be nil.
func tail(ctx context.Context, agent agentv1.AgentServiceClient, log diagnosis.Log, since *timestamppb.Timestamp) []string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := agent.Logs(ctx, &agentv1.LogsRequest{
		Namespace: log.Namespace, Pod: log.Pod, PodUid: log.UID, Container: log.Container, Previous: log.Previous,
		TailLines: ptr.To[int64](readLines), LimitBytes: ptr.To[int64](readBytes), SinceTime: since, Redact: true,
	})
	var text []byte
	for err == nil && len(text) < readBytes {
		var response *agentv1.LogsResponse
		response, err = stream.Recv()
		text = append(text, response.GetData()...)
	}
	if !errors.Is(err, io.EOF) {
		return nil
	}
	return lastLines(string(text))
}

var (
	terminalEscape = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)
	// headline matches the line that precedes a stack trace in Go, Java, Rust, .NET and Node.js.
	headline = regexp.MustCompile(`^(panic: |fatal error: |Exception in thread |Caused by: |thread '.*panicked|Unhandled exception|\w*Error[: ])`)
)

// lastLines returns the end of a log as plain text. If a stack trace has displaced its message, that message comes first.
func lastLines(text string) []string {
	var lines []string
	for line := range strings.Lines(text) {
		line = plain(line)
		if line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) <= shownLines {
		return lines
	}
	last := slices.Clone(lines[len(lines)-shownLines:])
	if slices.ContainsFunc(last[2:], headline.MatchString) {
		return last
	}
	for _, line := range slices.Backward(lines[:len(lines)-shownLines+2]) {
		if headline.MatchString(line) {
			last[0], last[1] = line, "…"
			break
		}
	}
	return last
}

// plain returns a short copy of a line without colours and control characters.
func plain(line string) string {
	line = terminalEscape.ReplaceAllString(line[:min(len(line), 4*lineBytes)], "")
	line = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(line, "?"))
	return strings.Clone(clip.Ellipsis(strings.TrimRight(line, " "), lineBytes))
}
