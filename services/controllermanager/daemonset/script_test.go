package daemonset_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/testing/script"
)

func TestScripts(t *testing.T) {
	script.Play(t, func(t *testing.T) func([]string) string {
		var s *sim
		return func(words []string) string { return s.command(t, &s, words) }
	})
}

// command runs one line: a verb, a node where it is about one, and key=value.
func (s *sim) command(t *testing.T, at **sim, words []string) string {
	args, node := map[string]string{}, ""
	for _, w := range words[1:] {
		if k, v, ok := strings.Cut(w, "="); ok {
			args[k] = v
		} else {
			node = w
		}
	}
	switch words[0] {
	case "daemonset":
		*at = newSim(t, number(t, args["nodes"]), rolling(intstr.Parse(cmp.Or(args["surge"], "0")), intstr.Parse(cmp.Or(args["unavailable"], "0"))))
		if args["strategy"] == "OnDelete" {
			(*at).set.Spec.UpdateStrategy = appsv1.DaemonSetUpdateStrategy{Type: appsv1.OnDeleteDaemonSetStrategyType}
		}
	case "set":
		s.change(t, args)
	case "join":
		s.join(node)
	case "leave":
		s.nodes = slices.DeleteFunc(s.nodes, func(n *corev1.Node) bool { return n.Name == node })
	case "taint":
		s.node(node).Spec.Taints = []corev1.Taint{{Key: args["key"], Effect: corev1.TaintEffect(args["effect"])}}
	case "outdate":
		s.node(node).Status.NodeInfo.KubeletVersion = "v1.36.0+muster"
	case "upgrade":
		s.node(node).Status.DeclaredFeatures = nodefeatures.Declared()
	case "untaint":
		s.node(node).Spec.Taints = nil
	case "die":
		s.dead[node] = true
		s.node(node).Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoSchedule}, {Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute}}
		s.happen(t, "unready", node, "")
	case "pass":
		s.now = s.now.Add(time.Duration(number(t, args["seconds"])) * time.Second)
	case "wait":
		s.waits = map[string]time.Duration{}
	case "fail", "succeed", "unready", "delete":
		s.happen(t, words[0], node, args["image"])
	case "step":
		return s.step()
	case "settle":
		return strings.Join(s.settle(), "\n") + "\n"
	case "status":
		st := s.set.Status
		return fmt.Sprintf("observed=%d desired=%d current=%d updated=%d ready=%d available=%d unavailable=%d misscheduled=%d\n", st.ObservedGeneration,
			st.DesiredNumberScheduled, st.CurrentNumberScheduled, st.UpdatedNumberScheduled, st.NumberReady, st.NumberAvailable, st.NumberUnavailable, st.NumberMisscheduled)
	default:
		t.Fatalf("unknown command %q", words[0])
	}
	return ""
}

func (s *sim) change(t *testing.T, args map[string]string) {
	spec := &s.set.Spec
	s.set.Generation++
	for k, v := range args {
		switch k {
		case "image":
			spec.Template.Spec.Containers[0].Image = v
		case "on":
			spec.Template.Spec.NodeSelector = map[string]string{"name": v}
		case "minReadySeconds":
			spec.MinReadySeconds = int32(number(t, v))
		default:
			t.Fatalf("unknown field %q", k)
		}
	}
}

// happen changes what a pod on the node is, where the image does not matter or is the pod's.
func (s *sim) happen(t *testing.T, what, node, image string) {
	for i, pod := range s.pods {
		if pod.Spec.NodeName != node || (image != "" && pod.Labels[hashLabel] != image) {
			continue
		}
		pod = pod.DeepCopy()
		switch what {
		case "fail":
			s.become(pod, corev1.PodFailed)
		case "succeed":
			s.become(pod, corev1.PodSucceeded)
		case "unready":
			s.become(pod, corev1.PodRunning)
			pod.Status.Conditions[0].Status = corev1.ConditionFalse
		case "delete":
			s.end(pod)
			return
		}
		s.pods[i] = pod
		return
	}
	t.Fatalf("no pod of %q on %s", image, node)
}

// step is one round, and what it says.
func (s *sim) step() string {
	plan := s.decide()
	out := s.String() + "\n"
	for _, e := range plan.Events {
		out += fmt.Sprintf("  %s %s: %s\n", e.Type, e.Reason, e.Message)
	}
	if plan.RequeueAfter > 0 {
		out += fmt.Sprintf("  again after %v\n", plan.RequeueAfter)
	}
	return out
}

func number(t *testing.T, s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
