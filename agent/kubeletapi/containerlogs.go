package kubeletapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// logs streams a container's log. The query is that of a pod's log in the Kubernetes API.
func (s *server) logs(w http.ResponseWriter, r *http.Request) {
	request, err := logsRequest(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	request.Namespace, request.Pod, request.Container = r.PathValue("namespace"), r.PathValue("pod"), r.PathValue("container")
	control := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/plain")
	started := false
	err = s.cfg.Logs(r.Context(), request, func(data []byte) error {
		started = true
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := w.Write(data); err != nil {
			return err
		}
		return control.Flush()
	})
	if err == nil || started || r.Context().Err() != nil {
		return
	}
	writeError(w, err)
}

// logsRequest parses the query parameters.
func logsRequest(q url.Values) (*agentv1.LogsRequest, error) {
	numbers := map[string]*int64{}
	for _, name := range []string{"tailLines", "limitBytes", "sinceSeconds"} {
		text := q.Get(name)
		if name == "tailLines" && q.Get("tail") != "" { // the legacy name
			text = q.Get("tail")
		}
		if text == "" || (name == "tailLines" && text == "all") {
			continue
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 || (n == 0 && name != "tailLines") {
			return nil, fmt.Errorf("%s: invalid value %q", name, text)
		}
		numbers[name] = &n
	}
	out := &agentv1.LogsRequest{
		Follow: set(q, "follow"), Previous: set(q, "previous"), Timestamps: set(q, "timestamps"),
		TailLines: numbers["tailLines"], LimitBytes: numbers["limitBytes"],
	}
	if stream := q.Get("stream"); stream != "" && stream != corev1.LogStreamAll {
		return nil, fmt.Errorf("stream: unsupported value %q: only %s is supported", stream, corev1.LogStreamAll)
	}
	since := q.Get("sinceTime")
	switch seconds := numbers["sinceSeconds"]; {
	case seconds != nil && since != "":
		return nil, errors.New("at most one of sinceTime and sinceSeconds may be given")
	case seconds != nil:
		out.SinceTime = timestamppb.New(time.Now().Add(-time.Duration(*seconds) * time.Second))
	case since != "":
		at, err := time.Parse(time.RFC3339, since)
		if err != nil {
			return nil, fmt.Errorf("sinceTime: %w", err)
		}
		out.SinceTime = timestamppb.New(at)
	}
	return out, nil
}

// set parses a boolean parameter. As in Kubernetes, every value except "0" and "false" is true, even an empty
// one.
func set(q url.Values, name string) bool {
	values := q[name]
	return len(values) > 0 && values[0] != "0" && !strings.EqualFold(values[0], "false")
}
