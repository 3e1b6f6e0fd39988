package numbering_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/numbering"
)

func TestHostnames(t *testing.T) {
	scheme := &numbering.Scheme{Prefix: "My_shop-web", Kept: []string{"web-5d8-x7k2p", "", "not.valid"}}
	for i, want := range []string{"web-5d8-x7k2p", "my-shop-web-2", "my-shop-web-3", "my-shop-web-4"} {
		if got := scheme.Hostname(i + 1); got != want {
			t.Errorf("replica %d has the hostname %s, want %s", i+1, got, want)
		}
	}
}

func TestAnyPrefixGivesValidAndDistinctHostnames(t *testing.T) {
	long := strings.Repeat("a", 70)
	seen := map[string]bool{}
	for _, prefix := range []string{long + "x", long + "y", "_", "ü", strings.Repeat("a-", 40)} {
		scheme := &numbering.Scheme{Prefix: prefix}
		pod := &corev1.Pod{}
		scheme.AssignNode(pod, long+".example.com")
		for _, hostname := range []string{scheme.Hostname(1), scheme.Hostname(1000), pod.Spec.Hostname} {
			if len(validation.IsDNS1123Label(hostname)) > 0 || seen[hostname] {
				t.Errorf("%q gives the invalid or repeated hostname %q", prefix, hostname)
			}
			seen[hostname] = true
		}
	}
}

func TestAssignReplacesTheFirstReplicasName(t *testing.T) {
	pod := &corev1.Pod{}
	pod.Annotations = map[string]string{dockercompat.HostNames: "web,my_shop-web-1,www"}
	(&numbering.Scheme{Prefix: "my_shop-web"}).Assign(pod, 2)
	if got := pod.Annotations[dockercompat.HostNames]; got != "web,my_shop-web-2,www" {
		t.Errorf("the pod maps %s to itself", got)
	}
	if numbering.Number(pod) != 2 || pod.Spec.Hostname != "my-shop-web-2" {
		t.Errorf("the pod has the labels %v and the hostname %s", pod.Labels, pod.Spec.Hostname)
	}
}

func TestAssignKeepsTheTemplatesHostname(t *testing.T) {
	for _, spec := range []corev1.PodSpec{{Hostname: "own"}, {HostnameOverride: new("own")}, {HostNetwork: true}} {
		pod := &corev1.Pod{Spec: spec}
		(&numbering.Scheme{Prefix: "web"}).Assign(pod, 1)
		if pod.Spec.Hostname != spec.Hostname || numbering.Number(pod) != 1 {
			t.Errorf("the pod has the labels %v and the hostname %q", pod.Labels, pod.Spec.Hostname)
		}
	}
}

func TestHostnamesOnNodes(t *testing.T) {
	scheme := &numbering.Scheme{Prefix: "shop-agent", Kept: []string{numbering.KeptOn("n10", "agent-x7k2p")}}
	for node, want := range map[string]string{"n10": "agent-x7k2p", "n1": "shop-agent-n1", "a.example.com": "shop-agent-a-example-com"} {
		pod := &corev1.Pod{}
		scheme.AssignNode(pod, node)
		if pod.Spec.Hostname != want {
			t.Errorf("the hostname on %s is %s, want %s", node, pod.Spec.Hostname, want)
		}
	}
}

func TestNumbersOfPodsWithoutLabels(t *testing.T) {
	var pods []*corev1.Pod
	for i, name := range []string{"old", "kept", "labelled", "new"} {
		pods = append(pods, &corev1.Pod{Name: name, CreationTimestamp: metav1.NewTime(time.Unix(int64(i), 0))})
	}
	pods[2].Labels = map[string]string{dockercompat.Replica: "1"}
	got := (&numbering.Scheme{Prefix: "web", Kept: []string{"", "", "kept"}}).Numbers(pods)
	if want := (numbering.Numbers{"labelled": 1, "old": 2, "kept": 3, "new": 4}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWorkloadThatSelectsByNumberHasNoScheme(t *testing.T) {
	workload := &metav1.ObjectMeta{Annotations: map[string]string{dockercompat.ReplicaName: "web"}}
	if numbering.Of(workload, &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}) == nil {
		t.Error("an ordinary selector disables the scheme")
	}
	for _, selector := range []metav1.LabelSelector{
		{MatchLabels: map[string]string{dockercompat.Replica: "1"}},
		{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: dockercompat.Replica, Operator: metav1.LabelSelectorOpDoesNotExist}}},
	} {
		if numbering.Of(workload, &selector) != nil {
			t.Errorf("the workload with the selector %v has a scheme", &selector)
		}
	}
}
