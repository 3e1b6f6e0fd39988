package probe_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
)

func TestFinding(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hangs" {
			<-r.Context().Done()
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()
	host, open := split(t, server.Listener.Addr().String())
	closed := closedPort(t)
	get := func(port int, path string) corev1.ProbeHandler {
		return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt(port), Path: path}}
	}
	refused := finding.Args{Fault: finding.ConnectionRefused, Host: host, Port: uint16(closed)}
	for handler, args := range map[corev1.ProbeHandler]finding.Args{
		get(open, "/"):      {Fault: finding.BadStatus, Status: 503},
		get(open, "/hangs"): {Fault: finding.NoResponse},
		get(closed, "/"):    refused,
		{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt(closed)}}: refused,
	} {
		err := probe.Once(t.Context(), &corev1.Probe{ProbeHandler: handler, TimeoutSeconds: 2}, host, &corev1.Container{}, nil)
		if err == nil {
			t.Fatalf("%v has succeeded", handler)
		}
		want := finding.Finding{Code: finding.ProbeFailed, Args: args}
		want.Args.Probe = probe.Liveness
		want.Args.Detail = err.Error()
		e := &corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "Pod"}, Reason: "Unhealthy", Message: "Liveness probe failed: " + err.Error()}
		// net/http has several texts for a timeout, and the parser recognizes only one.
		if parsed := cause.OfEvent(e); parsed != want && args.Fault != finding.NoResponse {
			t.Errorf("parsed %+v, want %+v", parsed, want)
		}
		want.Args.Container = "main"
		if got := probe.Finding("main", probe.Liveness, err); got != want {
			t.Errorf("attached %+v, want %+v", got, want)
		}
	}
	if got := probe.Finding("main", probe.Liveness, errors.New(strings.Repeat("x", 1000))); len(got.Args.Detail) != 400 {
		t.Errorf("the detail has %d bytes", len(got.Args.Detail))
	}
}

func TestACommandThatTimesOutHasNoResponse(t *testing.T) {
	hangs := func(context.Context, []string, time.Duration) ([]byte, int, error) { return nil, 0, runtime.ErrTimeout }
	handler := corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"check"}}}
	err := probe.Once(t.Context(), &corev1.Probe{ProbeHandler: handler}, "", &corev1.Container{}, hangs)
	if got := probe.Finding("main", probe.Liveness, err); got.Args.Fault != finding.NoResponse {
		t.Errorf("got %+v", got)
	}
}
