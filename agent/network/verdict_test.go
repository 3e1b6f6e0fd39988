package network

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/internal/model/nodefault"
)

func TestEvidence(t *testing.T) {
	local := func(reason string, uncertain bool) []connectivity.Fault {
		return []connectivity.Fault{{Reason: reason, Uncertain: uncertain}}
	}
	silent := []connectivity.Peer{{Node: "b", Err: errors.New("no response")}}
	results := map[rune]connectivity.Result{
		'.': {},
		'f': {Faults: local(nodefault.ForwardingBlocked, false), Peers: []connectivity.Peer{{Node: "b", Incoming: true}}},
		'F': {Faults: local(nodefault.ForwardingBlocked, false), Peers: silent},
		'?': {Faults: local(nodefault.ForwardingBlocked, true)},
		'd': {Faults: local(nodefault.DNSBlocked, false), Peers: silent},
		's': {Faults: local(nodefault.ServiceUnreachable, false)},
		'p': {Peers: silent},
	}
	running := func(spec corev1.PodSpec) []*corev1.Pod {
		if spec.RestartPolicy == "" {
			spec.RestartPolicy = corev1.RestartPolicyAlways
		}
		return []*corev1.Pod{{Spec: spec, Status: corev1.PodStatus{StartTime: new(metav1.Now())}}}
	}
	web := running(corev1.PodSpec{})
	withData := running(corev1.PodSpec{Volumes: []corev1.Volume{{HostPath: new(corev1.HostPathVolumeSource)}}})
	const spared = "ForwardingBlocked unschedulable"
	for name, tc := range map[string]struct {
		idle, alone bool
		pods        []*corev1.Pod
		probes      string
		want        string
	}{
		"a new node is tested first":           {idle: true, want: "notReady:NetworkNotReady"},
		"a restarted node is not":              {pods: web},
		"a new node works":                     {idle: true, probes: "."},
		"a new node fails once":                {idle: true, probes: "f", want: "notReady:NetworkNotReady"},
		"a new node fails, with a bound pod":   {idle: true, pods: withData, probes: "ddd", want: "DNSBlocked notReady:DNSBlocked"},
		"a new node recovers":                  {idle: true, probes: "fff."},
		"an overloaded host":                   {idle: true, probes: "??????"},
		"a firewall reloads":                   {pods: web, probes: ".FF.FF.FF"},
		"a dead peer":                          {idle: true, probes: "pppppp", want: "PeerUnreachable"},
		"a lost server":                        {idle: true, probes: "ssssss", want: "ServiceUnreachable"},
		"an upgrade finds an old fault":        {pods: web, probes: "FFFFFFFF", want: spared},
		"the only node keeps getting pods":     {pods: web, alone: true, probes: ".ffffff", want: "ForwardingBlocked"},
		"pods are still reached":               {pods: web, probes: ".ffffff", want: spared},
		"only DNS is blocked":                  {pods: web, probes: ".dddddd", want: "DNSBlocked unschedulable"},
		"pods have just been cut off":          {pods: web, probes: ".FFFF", want: spared},
		"pods stay cut off":                    {pods: web, probes: ".FFFFF", want: "ForwardingBlocked notReady:ForwardingBlocked"},
		"a pod uses the host's network":        {pods: running(corev1.PodSpec{HostNetwork: true}), probes: ".FFFFFF", want: spared},
		"a pod has local data":                 {pods: withData, probes: ".FFFFFF", want: spared},
		"a Job is running":                     {pods: running(corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever}), probes: ".FFFFFF", want: spared},
		"a node without pods has none to lose": {probes: ".fff", want: "ForwardingBlocked notReady:ForwardingBlocked"},
		"a drained node is upgraded":           {probes: "FFFFFF", want: spared},
	} {
		e := newEvidence(tc.idle)
		for _, probe := range tc.probes {
			e = e.after(results[probe], true, tc.pods, !tc.alone)
		}
		got := e.Problem.Reason
		if e.Unschedulable {
			got += " unschedulable"
		}
		if e.NotReady.Reason != "" {
			got += " notReady:" + e.NotReady.Reason
		}
		got = strings.TrimSpace(got)
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
