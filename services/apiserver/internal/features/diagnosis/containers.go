package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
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
			since := latest(scheduled, condition(pod, corev1.PodReady).LastTransitionTime.Time)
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
	if lacksBackoff && health.RunTime(exit) < grace && !s.past(started, health.RunTime(exit)) {
		return false
	}
	return c.Ready || !s.past(started, grace)
}

// crashingSince returns the pod's creation if the restarts account for its whole life.
func crashingSince(pod *corev1.Pod, c *corev1.ContainerStatus, exit *corev1.ContainerStateTerminated) time.Time {
	if exit.FinishedAt.Sub(pod.CreationTimestamp.Time)/time.Duration(c.RestartCount+1) < maxBackoff+health.RunTime(exit)+grace {
		return pod.CreationTimestamp.Time
	}
	return earliest(exit.FinishedAt.Time, condition(pod, corev1.PodReady).LastTransitionTime.Time)
}

func specOf(pod *corev1.Pod, name string) (spec *corev1.Container, init bool) {
	for i, list := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for j := range list {
			if list[j].Name == name {
				return &list[j], i == 1
			}
		}
	}
	return &corev1.Container{}, false
}

// label returns "Container NAME" or "Init container NAME".
func label(pod *corev1.Pod, name string) string {
	if _, init := specOf(pod, name); init {
		return "Init container " + name
	}
	return "Container " + name
}

// exited describes how a container ended, without a full stop.
func exited(pod *corev1.Pod, name string, exit *corev1.ContainerStateTerminated) string {
	who := label(pod, name)
	switch exit.Reason {
	case "OOMKilled":
		if exit.ExitCode != 0 && exit.ExitCode != 137 {
			return fmt.Sprintf("%s exited with code %d, after a process in it was killed %s", who, exit.ExitCode, forMemory(pod, name))
		}
		return who + " was killed " + forMemory(pod, name)
	case "StartError", "ContainerCannotRun":
		return who + " could not start"
	}
	meaning := map[int32]string{126: " (not executable)", 127: " (command not found)", 134: " (SIGABRT)", 137: " (SIGKILL)", 139: " (SIGSEGV)", 143: " (SIGTERM)"}
	text := fmt.Sprintf("%s exited with code %d%s", who, exit.ExitCode, meaning[exit.ExitCode])
	if health.RunTime(exit) < 2*time.Second {
		return text + " right after it started"
	}
	return fmt.Sprintf("%s after %s", text, health.RunTime(exit).Round(time.Second))
}

// memoryLimit names the limit of a container, or returns "".
func memoryLimit(pod *corev1.Pod, container string) string {
	spec, _ := specOf(pod, container)
	if limit := spec.Resources.Limits.Memory(); !limit.IsZero() {
		return "a memory limit of " + limit.String()
	}
	if all := pod.Spec.Resources; all != nil && !all.Limits.Memory().IsZero() {
		return "the pod's memory limit of " + all.Limits.Memory().String()
	}
	return ""
}

// forMemory says why the kernel has killed a process of a container. It does not blame the limit, because the status and
// the metrics are the same if the node has run out of memory first.
func forMemory(pod *corev1.Pod, container string) string {
	if limit := memoryLimit(pod, container); limit != "" {
		return "for lack of memory, with " + limit
	}
	return "without a memory limit, when its node ran out of memory"
}

// memoryAdvice returns the next step after an OOM kill.
func memoryAdvice(pod *corev1.Pod, container string) string {
	if memoryLimit(pod, container) == "" {
		return "Set a memory request that covers the application's use, and free memory on node " + pod.Spec.NodeName + "."
	}
	return "If the container's memory use reaches its limit, raise the limit and the request. Otherwise node " + pod.Spec.NodeName +
		" ran out of memory: raise the request, or move pods to other nodes."
}

// lastWords returns the last line of a container's termination message, as a sentence to append.
func lastWords(exit *corev1.ContainerStateTerminated) string {
	message := strings.TrimSpace(exit.Message)
	if message == "" {
		return ""
	}
	return " Its last message was: " + quote(message[strings.LastIndexByte(message, '\n')+1:])
}

// failure explains a pod in the phase Failed.
func failure(pod *corev1.Pod) string {
	if f := podstate.FailureOf(pod); f.Exit != nil && pod.Status.Message == "" {
		return exited(pod, f.Container.Name, f.Exit) + "." + lastWords(f.Exit)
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
	out := &problem{cause: finding.CrashLoop, title: p.workload.name + " keeps crashing",
		explanation: fmt.Sprintf("%s, and has been restarted %s.%s", exited(p.pod, c.Name, exit), count(int(c.RestartCount), "time"), lastWords(exit)),
		next:        "Read the logs of the last run.", command: containerLogs(p.pod, c.Name), log: logOfExit(p.pod, c)}
	switch probe := s.killingProbe(p.pod, c.Name, exit); {
	case podstate.CauseOfExit(exit) == podstate.OutOfMemory:
		out.cause = finding.OutOfMemory
		out.title = p.workload.name + " runs out of memory"
		out.next, out.command = memoryAdvice(p.pod, c.Name), p.workload.edit()
	case exit.Reason == "StartError" || exit.Reason == "ContainerCannotRun":
		_, why, _ := strings.Cut(exit.Message, "unable to start container process: ") // The prefix only names the runtime's layers.
		why = strings.TrimSuffix(cmp.Or(why, exit.Message), ": unknown")
		out.title, out.explanation = p.workload.name+" cannot start", label(p.pod, c.Name)+" could not start: "+quote(why)
		out.next, out.command, out.log = "Correct the container's command, image or mounts.", p.workload.edit(), nil
	case probe != "":
		why := cmp.Or(s.probeFailure(p.pod, probe, exit.StartedAt.Time), quote(""))
		out.cause = finding.ProbeFailed
		out.title = fmt.Sprintf("%s fails its %s probe", p.workload.name, strings.ToLower(probe))
		out.explanation = fmt.Sprintf("%s has been restarted %s. Its node last stopped it because the probe fails: %s",
			label(p.pod, c.Name), count(int(c.RestartCount), "time"), why)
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
			kill.Container, pod.Name, forMemory(pod, kill.Container))
		if known := s.blamed[pods.of(pod)]; known != nil {
			if known.cause != finding.OutOfMemory {
				known.note("memory", text)
			}
			continue
		}
		p := s.report(&problem{id: w.id(crashing), cause: finding.OutOfMemory, subject: w, since: kill.At, title: w.name + " runs out of memory",
			explanation: text, next: memoryAdvice(pod, kill.Container), command: w.edit(), log: logOfRun(pod, kill.Container)})
		s.blame(p, pods.of(pod))
	}
}

// runsSince reports whether a container has been running since before a time.
func runsSince(pod *corev1.Pod, container string, t time.Time) bool {
	return slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
		return c.Name == container && c.State.Running != nil && c.State.Running.StartedAt.Time.Before(t)
	})
}
