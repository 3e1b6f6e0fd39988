package service_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/nodefault"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

func TestBrokenNodeIsNotTheApplicationsFault(t *testing.T) {
	for name, change := range map[string]func(*service.Facts){
		"the Node says so": func(f *service.Facts) {
			f.Nodes[1].Status.Conditions = append(f.Nodes[1].Status.Conditions, corev1.NodeCondition{
				Type: nodefault.PodNetworkProblem, Status: corev1.ConditionTrue, Reason: nodefault.ForwardingBlocked, Message: "a firewall",
			})
		},
		"the backend's node finds it": func(f *service.Facts) {
			f.Backend, f.BackendSeen = "n2", &agentv1.InspectServiceResponse{Peers: []*agentv1.PeerProbe{{Node: "n2", Error: "a firewall"}}}
		},
	} {
		f := shop()
		for _, e := range f.Seen.GetRoutes()[0].GetEndpoints() {
			e.Error = "connection refused"
		}
		change(&f)
		if e := service.Explain(f); e.Works || !strings.Contains(e.Verdict, "the pod network of node n2 is broken: a firewall") {
			t.Errorf("%s: works: %t, %s", name, e.Works, e.Verdict)
		}
	}
}

func TestRefusalNamesTheListeners(t *testing.T) {
	for listener, want := range map[string]finding.Code{"127.0.0.1:8080": finding.NotListening, "10.244.1.2:3000": finding.WrongPort} {
		f := shop()
		endpoints := f.Seen.GetRoutes()[0].GetEndpoints()
		for _, e := range endpoints {
			e.Error = "connection refused"
		}
		endpoints[0].Refusal = &agentv1.Refusal{Listeners: []string{listener}}
		e := service.Explain(f)
		if len(e.Causes) != 1 || e.Causes[0].Code != want || !strings.Contains(e.Verdict, listener) {
			t.Errorf("causes %v, verdict %q; want %s with %s", e.Causes, e.Verdict, want, listener)
		}
		if !strings.HasPrefix(e.Verdict, "Pod ") && !strings.HasPrefix(e.Verdict, "Service ") {
			t.Errorf("verdict %q begins with a name, which the command would capitalize", e.Verdict)
		}
	}
}
