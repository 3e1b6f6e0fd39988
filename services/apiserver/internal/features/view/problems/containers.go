package problems

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/warning"
)

const (
	// maxBackoff is the longest delay between two restarts of a container.
	maxBackoff = 5 * time.Minute
	// minRecovery is the shortest run that ends a crash loop.
	minRecovery = 30 * time.Second
)

// containerSymptom returns the symptom of the first failing container. scheduled is when the pod got its node.
func (s *scan) containerSymptom(pod *corev1.Pod, scheduled time.Time) (past symptom) {
	owner := metav1.GetControllerOfNoCopy(pod)
	retries := owner != nil && owner.Kind == jobs.name // The Job fails when it has used up its retries.
	for _, statuses := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range statuses {
			c := &statuses[i]
			since := latest(scheduled, condition(pod, corev1.PodReady).LastTransitionTime.Time)
			switch podstate.ContainerFailure(c).Cause {
			case podstate.ImagePull:
				return s.after(shortGrace, symptom{name: "Image", since: since, container: c, explain: (*scan).imagePull})
			case podstate.Config:
				return s.after(shortGrace, symptom{name: "Config", since: since, container: c, explain: (*scan).config})
			}
			exit := podstate.LastExit(c)
			switch {
			case exit == nil || retries:
			case s.crashLoops(pod, c, exit):
				return symptom{name: "Crash", since: crashingSince(pod, c, exit), container: c, explain: (*scan).crash}
			case podstate.CauseOfExit(exit) == podstate.OutOfMemory && !s.past(exit.FinishedAt.Time, recently):
				past = symptom{name: "Crash", since: exit.FinishedAt.Time, container: c, explain: (*scan).crash, over: c.Ready}
			}
		}
	}
	return past
}

// runTime is zero for a container that could not start.
func runTime(exit *corev1.ContainerStateTerminated) time.Duration {
	if exit.StartedAt.Unix() <= 0 {
		return 0
	}
	return max(exit.FinishedAt.Sub(exit.StartedAt.Time), 0)
}

// crashLoops reports whether a container keeps exiting. A container that runs again has recovered only when it
// has outlived its previous run by a margin, so that the problem does not flicker.
func (s *scan) crashLoops(pod *corev1.Pod, c *corev1.ContainerStatus, exit *corev1.ContainerStateTerminated) bool {
	spec, init := specOf(pod, c.Name)
	mayComplete := spec.RestartPolicy == nil && (init || pod.Spec.RestartPolicy != corev1.RestartPolicyAlways)
	if c.RestartCount < 2 || runTime(exit) > recently || exit.Reason == "Unknown" || exit.ExitCode == 0 && mayComplete {
		return false
	}
	if c.Ready && podstate.SleptSince(pod, exit.FinishedAt.Time) {
		return false // Only a pod that has recovered falls asleep.
	}
	return c.State.Running == nil || !s.past(c.State.Running.StartedAt.Time, min(2*runTime(exit), recently)+minRecovery)
}

// crashingSince returns the pod's creation if the restarts account for its whole life.
func crashingSince(pod *corev1.Pod, c *corev1.ContainerStatus, exit *corev1.ContainerStateTerminated) time.Time {
	if exit.FinishedAt.Sub(pod.CreationTimestamp.Time)/time.Duration(c.RestartCount+1) < maxBackoff+runTime(exit)+grace {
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

func logs(r ref) string { return r.command("muster logs --tail 50") }

func containerLogs(pod *corev1.Pod, container string) string {
	return shell("muster logs %s -n %s -c %s --tail 50", pod.Name, pod.Namespace, container)
}

// exited describes how a container ended, without a full stop.
func exited(pod *corev1.Pod, name string, exit *corev1.ContainerStateTerminated) string {
	who := label(pod, name)
	switch exit.Reason {
	case "OOMKilled":
		spec, _ := specOf(pod, name)
		if limit := spec.Resources.Limits.Memory(); !limit.IsZero() {
			return fmt.Sprintf("%s was killed for exceeding its memory limit of %s", who, limit)
		}
		if all := pod.Spec.Resources; all != nil && !all.Limits.Memory().IsZero() {
			return fmt.Sprintf("%s was killed for exceeding the pod's memory limit of %s", who, all.Limits.Memory())
		}
		return who + " has no memory limit, and was killed when its node ran out of memory"
	case "StartError", "ContainerCannotRun":
		return who + " could not start"
	}
	meaning := map[int32]string{126: " (not executable)", 127: " (command not found)", 134: " (SIGABRT)", 137: " (SIGKILL)", 139: " (SIGSEGV)", 143: " (SIGTERM)"}
	text := fmt.Sprintf("%s exited with code %d%s", who, exit.ExitCode, meaning[exit.ExitCode])
	if runTime(exit) < 2*time.Second {
		return text + " right after it started"
	}
	return fmt.Sprintf("%s after %s", text, runTime(exit).Round(time.Second))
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

func (s *scan) crash(p *patient) *problem {
	c, exit := p.container, podstate.LastExit(p.container)
	out := &problem{cause: "CrashLoop", title: p.workload.name + " keeps crashing",
		explanation: fmt.Sprintf("%s, and has been restarted %s.%s", exited(p.pod, c.Name, exit), count(int(c.RestartCount), "time"), lastWords(exit)),
		next:        "Read the logs of the last run.", command: containerLogs(p.pod, c.Name)}
	if podstate.CauseOfExit(exit) == podstate.OutOfMemory {
		out.cause, out.title = "OutOfMemory", p.workload.name+" runs out of memory"
		out.next, out.command = "Raise the memory limit and request, or reduce the application's memory use.", p.workload.edit()
		return out
	}
	if exit.Reason == "StartError" || exit.Reason == "ContainerCannotRun" {
		_, why, _ := strings.Cut(exit.Message, "unable to start container process: ") // The prefix only names the runtime's layers.
		out.title, out.explanation = p.workload.name+" cannot start", label(p.pod, c.Name)+" could not start: "+quote(strings.TrimSuffix(cmp.Or(why, exit.Message), ": unknown"))
		out.next, out.command = "Correct the container's command, image or mounts.", p.workload.edit()
		return out
	}
	// A container that a probe stops ends by a signal, or exits cleanly in response to it.
	if exit.ExitCode == 0 || exit.ExitCode == 137 || exit.ExitCode == 143 || exit.ExitCode == 2 {
		for _, probe := range []string{"Liveness", "Startup"} {
			if why := s.probeFailure(p, probe, exit.StartedAt.Add(-2*maxBackoff)); why != "" {
				out.cause, out.title = "ProbeFailed", fmt.Sprintf("%s fails its %s probe", p.workload.name, strings.ToLower(probe))
				out.explanation = fmt.Sprintf("%s has been restarted %s because the probe fails: %s", label(p.pod, c.Name), count(int(c.RestartCount), "time"), why)
				out.next = "Check the probe's port and path, and give a slow application more time with a startup probe."
				return out
			}
		}
	}
	if exit.ExitCode == 0 {
		out.title, out.next = p.workload.name+" keeps exiting", "Keep the process in the foreground, or use a Job for work that completes."
	}
	return out
}

// probeFailure returns the newest failure of a kind of probe since a time, or "".
func (s *scan) probeFailure(p *patient, probe string, since time.Time) string {
	for _, e := range s.warnings(pods, p.pod, "Unhealthy") {
		if !strings.HasPrefix(e.Message, probe) || warning.Time(e).Before(since) {
			continue
		}
		_, why, _ := strings.Cut(e.Message, ":")
		address := between(why, "dial tcp ", ": connect: connection refused")
		host, port, err := net.SplitHostPort(address)
		switch {
		case err == nil && host == p.pod.Status.PodIP: // The output of an exec probe may name another host.
			text := "nothing listens on port " + port + " of the pod's IP address."
			if has, offered := declared(p.pod); len(has) > 0 && !has[intstr.Parse(port)] {
				text += " The pod declares " + offered + "."
			}
			return text
		case strings.HasPrefix(why, ` Get "`) && strings.Contains(why, "context deadline exceeded"):
			return "the application does not respond within the probe's timeout."
		}
		return quote(strings.Replace(why, "HTTP probe failed with statuscode:", "the application responds with status", 1))
	}
	return ""
}

// readiness returns the symptom of a running pod that stays unready for longer than its probes allow for.
func (s *scan) readiness(pod *corev1.Pod) symptom {
	ready := condition(pod, corev1.PodReady)
	if ready.Status == corev1.ConditionTrue {
		return symptom{}
	}
	found := symptom{name: "NotReady", since: latest(pod.CreationTimestamp.Time, ready.LastTransitionTime.Time), explain: (*scan).notReady}
	for _, c := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		if c.Ready || c.State.Terminated != nil {
			continue
		}
		spec, _ := specOf(pod, c.Name)
		if c.State.Running == nil || spec.ReadinessProbe == nil || spec.StartupProbe != nil && (c.Started == nil || !*c.Started) ||
			!s.past(c.State.Running.StartedAt.Time, grace+time.Duration(spec.ReadinessProbe.InitialDelaySeconds)*time.Second) {
			return symptom{}
		}
		found.container = &c
		return s.after(shortGrace, found)
	}
	// A Job's pod whose main container has completed is not ready either.
	if slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return !c.Ready }) {
		return symptom{}
	}
	return s.after(grace, found)
}

func (s *scan) notReady(p *patient) *problem {
	out := &problem{cause: "NotReady", title: p.workload.name + " is not ready", next: "Check the pod's conditions and events.", command: pods.of(p.pod).describe()}
	if p.container != nil {
		out.explanation = label(p.pod, p.container.Name) + " runs, but fails its readiness probe"
		if why := s.probeFailure(p, "Readiness", time.Time{}); why != "" {
			out.explanation += ": " + why
		} else {
			out.explanation += "."
		}
		out.next, out.command = "Check the probe's port and path, and read the logs.", containerLogs(p.pod, p.container.Name)
	} else {
		out.explanation = "The containers are ready, but the pod is not: " + quote(condition(p.pod, corev1.PodReady).Message)
	}
	return out
}
