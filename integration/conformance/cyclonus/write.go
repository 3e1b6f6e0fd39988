package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/mattfenwick/cyclonus/pkg/connectivity"
	"github.com/mattfenwick/cyclonus/pkg/connectivity/probe"
	"github.com/mattfenwick/cyclonus/pkg/kube"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// step is what a cluster has after a change, and which connections its policies allow. The command
// integration/cmd/policies reads it: this module has older versions of Kubernetes' packages.
type step struct {
	Case        string
	Policies    []*networkingv1.NetworkPolicy
	Namespaces  []corev1.Namespace
	Pods        []corev1.Pod
	Connections []connection
}

type connection struct {
	From, To string // addresses
	Protocol corev1.Protocol
	Port     int
	Allowed  bool
}

// write writes the steps of all cases, those about SCTP, too, without a cluster.
func write(name string) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	cluster := &memory{MockKubernetes: kube.NewMockKubernetes(1)}
	cases, judge, err := prepare(cluster, nil, []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP, corev1.ProtocolSCTP},
		connectivity.InterpreterConfig{ResetClusterBeforeTestCase: true})
	if err != nil {
		return err
	}
	out := json.NewEncoder(file)
	for i, c := range cases {
		result := judge.ExecuteTestCase(c)
		if result.Err != nil {
			return fmt.Errorf("%s: %w", c.Description, result.Err)
		}
		for n, s := range result.Steps {
			at := stepOf(s)
			at.Case = fmt.Sprintf("case %d of %d, step %d: %s", i+1, len(cases), n+1, c.Description)
			if err := out.Encode(at); err != nil {
				return err
			}
		}
	}
	return file.Close()
}

// memory is a cluster that is none. Its pods have addresses of two nodes, in turn.
type memory struct {
	*kube.MockKubernetes
	pods int
}

// CreatePod implements kube.IKubernetes.
func (m *memory) CreatePod(pod *corev1.Pod) (*corev1.Pod, error) {
	made, err := m.MockKubernetes.CreatePod(pod)
	if err == nil {
		made.Status.PodIP = fmt.Sprintf("10.244.%d.%d", m.pods%2, 10+m.pods)
		m.pods++
	}
	return made, err
}

func stepOf(result *connectivity.StepResult) step {
	out := step{Policies: result.KubePolicies}
	pods, namespaces := map[string]*corev1.Pod{}, map[string]corev1.Namespace{}
	table := result.SimulatedProbe
	for _, key := range table.Wrapped.Keys() {
		for _, r := range table.Get(key.From, key.To).JobResults {
			job := r.Job
			for name, labels := range map[string]map[string]string{job.FromNamespace: job.FromNamespaceLabels, job.ToNamespace: job.ToNamespaceLabels} {
				namespaces[name] = corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
			}
			if pods[job.ToKey] == nil {
				pods[job.ToKey] = &corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Namespace: job.ToNamespace, Name: strings.TrimPrefix(job.ToKey, job.ToNamespace+"/"), Labels: job.ToPodLabels},
					Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "main"}}},
					Status:     corev1.PodStatus{Phase: corev1.PodRunning, PodIP: job.ToIP, PodIPs: []corev1.PodIP{{IP: job.ToIP}}},
				}
			}
			port := corev1.ContainerPort{Name: job.ResolvedPortName, Protocol: job.Protocol, ContainerPort: int32(job.ResolvedPort)}
			if c := &pods[job.ToKey].Spec.Containers[0]; !slices.Contains(c.Ports, port) {
				c.Ports = append(c.Ports, port)
			}
			if key.From != key.To && (r.Combined == probe.ConnectivityAllowed || r.Combined == probe.ConnectivityBlocked) {
				out.Connections = append(out.Connections, connection{job.FromIP, job.ToIP, job.Protocol, job.ResolvedPort, r.Combined == probe.ConnectivityAllowed})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(pods)) {
		out.Pods = append(out.Pods, *pods[name])
	}
	for _, name := range slices.Sorted(maps.Keys(namespaces)) {
		out.Namespaces = append(out.Namespaces, namespaces[name])
	}
	return out
}
