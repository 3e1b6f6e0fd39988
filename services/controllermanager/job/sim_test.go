package job_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/controllermanager/job"
)

// fataler is a test, or a round of one.
type fataler interface {
	Fatalf(format string, args ...any)
}

// sim is a cluster of one job: it carries out plans, plays the nodes, and has a clock of its
// own.
type sim struct {
	t        fataler
	begin    time.Time
	now      time.Time
	job      *batchv1.Job
	pods     []*corev1.Pod
	failures *job.Failures
	sequence int
	events   []string
	next     time.Duration
}

// newSim makes a job of a spec in YAML.
func newSim(t fataler, spec string) *sim {
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := &sim{t: t, begin: begin, now: begin, job: &batchv1.Job{
		Namespace: "default", Name: "work", UID: "job",
		Spec: batchv1.JobSpec{Parallelism: new(int32(1)), BackoffLimit: new(int32(6)), Template: corev1.PodTemplateSpec{
			Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{Name: "c"}}}}},
	}}
	s.set(spec)
	return s
}

func (s *sim) set(spec string) {
	s.job = s.job.DeepCopy()
	if err := yaml.UnmarshalStrict([]byte(spec), &s.job.Spec); err != nil {
		s.t.Fatalf("%s: %v", spec, err)
	}
}

// decide runs one round and carries the plan out; it says whether that changed pods.
func (s *sim) decide() bool {
	if job.Finished(s.job) != nil {
		return false
	}
	plan := job.Decide(job.Observed{Job: s.job, Pods: slices.Clone(s.pods), Failures: s.failures, BatchSize: 100, MaxCreate: 100, Now: s.now})
	for _, pod := range plan.Release {
		i := s.index(pod.Name)
		if len(s.pods[i].Finalizers) == 0 {
			s.t.Fatalf("pod %s is released twice", pod.Name)
		}
		s.edit(pod.Name, func(pod *corev1.Pod) { pod.Finalizers = nil })
	}
	for _, pod := range plan.Delete {
		s.delete(pod.Name)
	}
	for _, want := range plan.Create {
		s.sequence++
		pod := job.NewPod(s.job, want)
		pod.Name, pod.UID, pod.CreationTimestamp = fmt.Sprintf("p%d", s.sequence), types.UID(fmt.Sprint(s.sequence)), metav1.NewTime(s.now)
		s.pods = append(s.pods, pod)
	}
	s.job = s.job.DeepCopy()
	s.job.Status, s.failures, s.next = plan.Status, &plan.Failures, plan.RequeueAfter
	for _, e := range plan.Events {
		s.events = append(s.events, e.Reason)
	}
	return len(plan.Release)+len(plan.Delete)+len(plan.Create) > 0
}

// settle decides until nothing changes.
func (s *sim) settle() {
	for range 50 {
		if !s.decide() {
			return
		}
	}
	s.t.Fatalf("does not settle: %s", s)
}

func (s *sim) index(name string) int {
	i := slices.IndexFunc(s.pods, func(p *corev1.Pod) bool { return p.Name == name })
	if i < 0 {
		s.t.Fatalf("no pod %s", name)
	}
	return i
}

func (s *sim) edit(name string, f func(*corev1.Pod)) {
	i := s.index(name)
	s.pods[i] = s.pods[i].DeepCopy()
	f(s.pods[i])
}

// delete tells a pod to go; one that nobody holds is gone at once.
func (s *sim) delete(name string) {
	i := s.index(name)
	if s.pods[i].Spec.NodeName == "" && len(s.pods[i].Finalizers) == 0 {
		s.pods = slices.Delete(s.pods, i, i+1)
		return
	}
	s.edit(name, func(pod *corev1.Pod) { pod.DeletionTimestamp = new(metav1.NewTime(s.now)) })
}

// start runs a pod.
func (s *sim) start(name string) {
	s.edit(name, func(pod *corev1.Pod) {
		pod.Spec.NodeName, pod.Status.Phase = "n1", corev1.PodRunning
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	})
}

// end has a pod end with an exit code.
func (s *sim) end(name string, code int32) {
	s.edit(name, func(pod *corev1.Pod) {
		pod.Status.Phase = corev1.PodSucceeded
		if code != 0 {
			pod.Status.Phase = corev1.PodFailed
		}
		pod.Status.Conditions = slices.DeleteFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady })
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c", State: corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ExitCode: code, FinishedAt: metav1.NewTime(s.now)}}}}
	})
}

// gone removes what ended and was to go.
func (s *sim) gone() {
	s.pods = slices.DeleteFunc(s.pods, func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil && len(pod.Finalizers) == 0
	})
}

// String shows the status, and the pods: "*" has the finalizer, "-" is ending.
func (s *sim) String() string {
	st := &s.job.Status
	out := fmt.Sprintf("active %d ready %d terminating %d succeeded %d failed %d", st.Active, ptr.Deref(st.Ready, 0), ptr.Deref(st.Terminating, 0), st.Succeeded, st.Failed)
	if st.CompletedIndexes != "" || st.FailedIndexes != nil {
		out += fmt.Sprintf(" completed [%s] lost [%s]", st.CompletedIndexes, ptr.Deref(st.FailedIndexes, ""))
	}
	if st.StartTime != nil {
		out += fmt.Sprintf(" since %v", st.StartTime.Sub(s.begin))
	}
	out += "\n"
	for _, c := range st.Conditions {
		out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
	}
	var pods []string
	for _, pod := range s.pods {
		text := pod.Name
		if index, ok := pod.Annotations[batchv1.JobCompletionIndexAnnotation]; ok {
			text += "[" + index + "]"
		}
		if failures := pod.Annotations[batchv1.JobIndexFailureCountAnnotation]; failures != "" && failures != "0" {
			text += "#" + failures
		}
		if len(pod.Finalizers) > 0 {
			text += "*"
		}
		if pod.DeletionTimestamp != nil {
			text += "-"
		}
		pods = append(pods, text+":"+string(pod.Status.Phase))
	}
	if len(pods) == 0 {
		pods = []string{"no pods"}
	}
	out += strings.Join(pods, " ") + "\n"
	if len(s.events) > 0 {
		out += "events " + strings.Join(s.events, " ") + "\n"
	}
	if s.next > 0 {
		out += fmt.Sprintf("again after %v\n", s.next)
	}
	s.events = nil
	return out
}

var _ fataler = (*testing.T)(nil)
