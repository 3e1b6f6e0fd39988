package receiver

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
)

const (
	// A message has the log lines of its first maxLogs alerts, each with at most maxLogLine bytes.
	maxLogs    = 10
	maxLogLine = 512

	logLabel      = "Last log line: "
	logAnnotation = "last_log_line"

	outputLabel      = "Output: "
	outputAnnotation = "output"
)

// Message is a batch of alerts with its origin.
type Message struct {
	alert.Batch
	// Dashboard is the URL at which the alerts' paths begin. It is empty without a dashboard.
	Dashboard string
	// Cluster is the cluster's ID, which is a part of each alert's identity. ClusterName is for people.
	Cluster, ClusterName string
	Now                  time.Time

	// logs has the containers' last log lines by the alerts' IDs, if the receiver has opted in.
	logs map[string]string
	// outputs has the failing programs' output in the same way.
	outputs map[string]string
}

func (m Message) link(path string) string {
	if m.Dashboard == "" {
		return ""
	}
	return m.Dashboard + path
}

// withCluster appends the cluster's name to a subject.
func (m Message) withCluster(subject string) string {
	if m.ClusterName == "" {
		return subject
	}
	return subject + " [" + alert.Line(m.ClusterName, maxClusterName) + "]"
}

// readLogs returns Message.logs. It reads in parallel, because each line may come from a slow node.
func readLogs(alerts []alert.Alert) map[string]string {
	alerts = slices.DeleteFunc(slices.Clone(alerts), func(a alert.Alert) bool { return a.LastLogLine == nil })
	lines := make([]string, min(len(alerts), maxLogs))
	var reading sync.WaitGroup
	for i := range lines {
		reading.Go(func() { lines[i] = alert.Line(alerts[i].LastLogLine(), maxLogLine) })
	}
	reading.Wait()
	logs := map[string]string{}
	for i, line := range lines {
		if line != "" {
			logs[alerts[i].ID] = line
		}
	}
	return logs
}

// outputsOf returns Message.outputs.
func outputsOf(alerts []alert.Alert) map[string]string {
	outputs := map[string]string{}
	for _, a := range alerts {
		if a.Output != "" && len(outputs) < maxLogs {
			outputs[a.ID] = a.Output
		}
	}
	return outputs
}

// echoesLog reports whether a receiver's text may repeat a log line. Errors are stored and listed, and log lines must not be.
func (m Message) echoesLog(text string) bool {
	for _, line := range slices.Concat(slices.Collect(maps.Values(m.logs)), slices.Collect(maps.Values(m.outputs))) {
		for _, mark := range []string{logLabel, logAnnotation, outputLabel, outputAnnotation, clip.Bytes(line, 16)} {
			if strings.Contains(text, mark) {
				return true
			}
		}
	}
	return false
}
