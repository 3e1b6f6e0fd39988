package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

const (
	// maxBackoff is the longest delay between two restarts of a container.
	maxBackoff = 5 * time.Minute
	// After manyRestarts, Kubernetes delays a restart by more than minBackoff.
	manyRestarts, minBackoff = 5, 5 * time.Second
	// crashing is the symptom of a container that exits or is killed.
	crashing = "Crash"
)

// containerSymptom returns the symptom of the first failing container. scheduled is when the pod got its node.
func (s *podRules) containerSymptom(pod *corev1.Pod, scheduled time.Time) (past symptom) {
	owner := metav1.GetControllerOfNoCopy(pod)
	retries := owner != nil && owner.Kind == jobs.name // The Job fails when it has used up its retries.
	for _, statuses := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range statuses {
			c := &statuses[i]
			since := instant.Latest(scheduled, condition(pod, corev1.PodReady).LastTransitionTime.Time)
			switch podstate.ContainerFailure(c).Cause {
			case podstate.ImagePull:
				return s.after(shortGrace, symptom{name: "Image", since: since, container: c, explain: (*podRules).imagePull})
			case podstate.Config:
				return s.after(shortGrace, symptom{name: "Config", since: since, container: c, explain: (*podRules).config})
			}
			exit := podstate.LastExit(c)
			switch {
			case exit == nil || retries || podstate.StoppedOnRequest(c):
			case podstate.FailureOfContainer(pod, c).Final:
				return symptom{name: crashing, since: exit.FinishedAt.Time, container: c, explain: (*podRules).finalExit, over: podstate.Ready(pod)}
			case health.CrashLoops(pod, c, s.roleOf, s.now), s.failsProbeAgain(pod, c, exit):
				return symptom{name: crashing, since: crashingSince(pod, c, exit), container: c, explain: (*podRules).crash,
					recovering: s.mayHaveRecovered(c, exit)}
			case podstate.CauseOfExit(exit) == podstate.OutOfMemory && !s.past(exit.FinishedAt.Time, recently):
				past = symptom{name: crashing, since: exit.FinishedAt.Time, container: c, explain: (*podRules).crash, over: c.Ready}
			}
		}
	}
	return past
}

// mayHaveRecovered reports whether a container in a crash loop runs again. With Docker's restart delays, a container that
// crashes every 20 seconds almost always runs, so it must also outlive its last run.
func (s *podRules) mayHaveRecovered(c *corev1.ContainerStatus, exit *corev1.ContainerStateTerminated) bool {
	if c.State.Running == nil {
		return false
	}
	started := c.State.Running.StartedAt.Time
	lacksBackoff := c.RestartCount >= manyRestarts && started.Sub(exit.FinishedAt.Time) < minBackoff
	if lacksBackoff && podstate.RunTime(exit) < grace && !s.past(started, podstate.RunTime(exit)) {
		return false
	}
	return c.Ready || !s.past(started, grace)
}

// crashingSince returns the pod's creation if the restarts account for its whole life.
func crashingSince(pod *corev1.Pod, c *corev1.ContainerStatus, exit *corev1.ContainerStateTerminated) time.Time {
	if exit.FinishedAt.Sub(pod.CreationTimestamp.Time)/time.Duration(c.RestartCount+1) < maxBackoff+podstate.RunTime(exit)+grace {
		return pod.CreationTimestamp.Time
	}
	return earliest(exit.FinishedAt.Time, condition(pod, corev1.PodReady).LastTransitionTime.Time)
}

// failure explains a pod in the phase Failed.
func (s *scan) failure(pod *corev1.Pod) string {
	if f := podstate.FailureOf(pod); f.Exit != nil && pod.Status.Message == "" {
		return s.explanationOf(pod, advice.OfExit(pod, f.Container.Name, f.Exit))
	}
	return sentence(pod.Status.Message)
}

// failureLog returns the log of the container that made a pod fail, or nil.
func failureLog(pod *corev1.Pod) *Log {
	if f := podstate.FailureOf(pod); f.Exit != nil {
		return logOfExit(pod, f.Container)
	}
	return nil
}

func (s *podRules) crash(p *podGroup) *problem {
	c, exit := p.container, podstate.LastExit(p.container)
	why := advice.OfExit(p.pod, c.Name, exit)
	restarted := fmt.Sprintf("%s, and has been restarted %s.", advice.Exited(p.pod, c.Name, exit), advice.Count(int(c.RestartCount), "time"))
	out := &problem{cause: why.Code, title: p.workload.name + " keeps crashing",
		explanation: s.withLastWords(p.pod, restarted, exit),
		next:        why.Next, command: containerLogs(p.pod, c.Name), log: logOfExit(p.pod, c)}
	switch probe := s.killingProbe(p.pod, c.Name, exit); {
	case why.Code == finding.OutOfMemory:
		out.title = p.workload.name + " runs out of memory"
		out.command = p.workload.edit()
	case advice.NeverStarted(exit):
		out.title = p.workload.name + " cannot start"
		out.explanation = s.explanationOf(p.pod, why)
		out.command = p.workload.edit()
		out.log = nil
	case probe != "":
		result := cmp.Or(s.probeFailure(p.pod, probe, exit.StartedAt.Time), advice.Quote(""))
		out.cause = finding.ProbeFailed
		out.title = fmt.Sprintf("%s fails its %s probe", p.workload.name, strings.ToLower(probe))
		out.explanation = fmt.Sprintf("%s has been restarted %s. Its node last stopped it because the probe fails: %s",
			advice.Container(p.pod, c.Name), advice.Count(int(c.RestartCount), "time"), result)
		out.next = "Check the probe's port and path, and give a slow application more time with a startup probe."
		s.addThrottling(out, p, probe)
	case s.stoppedByHook(p.pod, c.Name, exit):
		out.cause = finding.HookFailed
		out.title = p.workload.name + " fails its postStart hook"
		out.explanation = fmt.Sprintf("The postStart hook of container %s failed. %s", c.Name, out.explanation)
		out.next, out.command = "Correct the hook in the container's lifecycle.", p.workload.edit()
	case exit.ExitCode == 0:
		out.title, out.next = p.workload.name+" keeps exiting", "Keep the process in the foreground, or use a Job for work that completes."
	}
	out.undated = p.since.Equal(p.pod.CreationTimestamp.Time) // The pod may have worked at first.
	out.tentative = p.recovering && out.cause == finding.CrashLoop
	return out
}

// kills reports the processes that the kernel has killed in containers that keep running, which no status shows.
func (s *podRules) kills() {
	for _, kill := range s.measured().Kills {
		pod, _ := get[corev1.Pod](s.scan, ref{pods, kill.Namespace, kill.Pod})
		if pod == nil || !s.mayMeasure(pod.Namespace) || !podstate.Active(pod) || !runsSince(pod, kill.Container, kill.At) {
			continue
		}
		if kill.Undated && runsSince(pod, kill.Container, kill.At.Add(-time.Minute)) {
			continue // Only the start of a new container dates such a kill.
		}
		w := s.workloadOf(pod)
		text := fmt.Sprintf("Container %s of pod %s keeps running, but the kernel killed a process in it %s.",
			kill.Container, pod.Name, advice.ForMemory(pod, kill.Container))
		if known := s.blamed[pods.of(pod)]; known != nil {
			if known.cause != finding.OutOfMemory {
				known.note("memory", text)
			}
			continue
		}
		p := s.report(&problem{id: w.id(crashing), cause: finding.OutOfMemory, subject: w, since: kill.At, title: w.name + " runs out of memory",
			explanation: text, next: advice.MoreMemory(pod, kill.Container), command: w.edit(), log: logOfRun(pod, kill.Container)})
		s.blame(p, pods.of(pod))
	}
}

// runsSince reports whether a container has been running since before a time.
func runsSince(pod *corev1.Pod, container string, t time.Time) bool {
	return slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
		return c.Name == container && c.State.Running != nil && c.State.Running.StartedAt.Time.Before(t)
	})
}
