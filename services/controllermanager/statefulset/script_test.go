package statefulset_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/testing/script"
)

func TestScripts(t *testing.T) {
	script.Play(t, func(t *testing.T) func([]string) string {
		s := newSim(t, 0)
		return func(words []string) string { return s.command(t, words) }
	})
}

// command runs one line: a verb, an ordinal where it is about a pod, and key=value.
func (s *sim) command(t *testing.T, words []string) string {
	args, at := map[string]string{}, ""
	for _, w := range words[1:] {
		if k, v, ok := strings.Cut(w, "="); ok {
			args[k] = v
		} else {
			at = w
		}
	}
	switch words[0] {
	case "set":
		s.change(t, args)
	case "fail", "succeed", "unready", "ready", "crash", "delete", "finish":
		s.happen(t, words[0], number(t, at))
	case "wait":
		s.waits[number(t, at)] = time.Duration(number(t, args["seconds"])) * time.Second
	case "sleep":
		s.now = s.now.Add(time.Duration(number(t, at)) * time.Second)
	case "claim":
		s.disturb(t, at, args)
	case "step":
		return s.step()
	case "settle":
		return strings.Join(s.settle(), "\n") + "\n"
	case "claims":
		return s.showClaims()
	case "status":
		st := s.set.Status
		return fmt.Sprintf("replicas=%d ready=%d available=%d current=%d updated=%d from %s to %s\n", st.Replicas, st.ReadyReplicas, st.AvailableReplicas,
			st.CurrentReplicas, st.UpdatedReplicas, st.CurrentRevision, st.UpdateRevision)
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
		case "replicas":
			spec.Replicas = new(int32(number(t, v)))
		case "start":
			spec.Ordinals = &appsv1.StatefulSetOrdinals{Start: int32(number(t, v))}
		case "policy":
			spec.PodManagementPolicy = appsv1.PodManagementPolicyType(v)
		case "strategy":
			spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{Type: appsv1.StatefulSetUpdateStrategyType(v)}
		case "partition":
			spec.UpdateStrategy.RollingUpdate.Partition = new(int32(number(t, v)))
		case "unavailable":
			spec.UpdateStrategy.RollingUpdate.MaxUnavailable = new(intstr.Parse(v))
		case "minReadySeconds":
			spec.MinReadySeconds = int32(number(t, v))
		case "claims":
			spec.VolumeClaimTemplates = nil
			for name := range strings.SplitSeq(v, ",") {
				spec.VolumeClaimTemplates = append(spec.VolumeClaimTemplates, corev1.PersistentVolumeClaim{Name: name})
			}
		case "whenDeleted", "whenScaled":
			if spec.PersistentVolumeClaimRetentionPolicy == nil {
				spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{}
			}
			policy := appsv1.PersistentVolumeClaimRetentionPolicyType(v)
			if k == "whenDeleted" {
				spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted = policy
			} else {
				spec.PersistentVolumeClaimRetentionPolicy.WhenScaled = policy
			}
		default:
			t.Fatalf("unknown field %q", k)
		}
	}
}

// happen changes what the pod of an ordinal is.
func (s *sim) happen(t *testing.T, what string, at int) {
	i := slices.IndexFunc(s.pods, func(p *corev1.Pod) bool { return ordinal(p) == at })
	if i < 0 {
		t.Fatalf("no pod %d", at)
	}
	pod := s.pods[i].DeepCopy()
	switch what {
	case "fail":
		s.become(pod, corev1.PodFailed, false)
	case "succeed":
		s.become(pod, corev1.PodSucceeded, false)
	case "unready", "ready":
		s.now = s.now.Add(time.Second)
		s.become(pod, corev1.PodRunning, what == "ready")
	case "crash":
		s.become(pod, corev1.PodRunning, false)
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{RestartCount: 1, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}}}
	case "delete":
		s.end(pod)
		return
	case "finish":
		s.act(pod)
		return
	}
	s.pods[i] = pod
}

// disturb does to a claim what others do: delete it, end that, or own it.
func (s *sim) disturb(t *testing.T, name string, args map[string]string) {
	c := s.claims[name].DeepCopy()
	s.claims[name] = c
	switch {
	case args["owner"] != "":
		c.OwnerReferences = append(c.OwnerReferences, metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: args["owner"], UID: "other", Controller: new(args["controls"] != "")})
	case args["is"] == "former": // set's
		c.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: s.set.Name, UID: "former", Controller: new(true)}}
	case args["is"] == "ending":
		c.DeletionTimestamp = &metav1.Time{Time: s.now}
	case args["is"] == "gone":
		delete(s.claims, name)
	default:
		t.Fatalf("what about claim %s?", name)
	}
}

func (s *sim) showClaims() string {
	out := ""
	for _, name := range slices.Sorted(maps.Keys(s.claims)) {
		out += name
		for _, ref := range s.claims[name].OwnerReferences {
			out += " of " + ref.Kind + " " + ref.Name
		}
		out += "\n"
	}
	return out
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
