package health

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
)

const (
	// longRun is the longest run of a container that counts as part of a crash loop.
	longRun = 10 * time.Minute
	// minRecovery is the shortest run that ends a crash loop.
	minRecovery = 30 * time.Second
	// dockerStableRun is the shortest run that resets Docker's restart delay.
	dockerStableRun = 10 * time.Second
	// MaxCrashAge is the time after an exit at which a container that runs again has certainly recovered.
	MaxCrashAge = 2 * longRun
)

// Crashing is the status word of a pod between two crashes, and of its workload.
const Crashing = "Crashing"

// Unstable is the status word of a workload between two outages, and of a pod that is restarted frequently.
const Unstable = "Unstable"

// Overdue is the status word of a CronJob whose runs do not finish.
const Overdue = "Overdue"

// Stopped is the status word of a workload whose ready replicas have all completed, and are not replaced.
const Stopped = "Stopped"

// Exited is the status word of a workload with a server that has exited with code 0, and stays stopped.
const Exited = "Exited"

// Recovered reports whether a run has outlived the run that ended in exit by a margin.
func Recovered(exit *corev1.ContainerStateTerminated, started, now time.Time) bool {
	return now.Sub(started) > min(2*podstate.RunTime(exit), longRun)+minRecovery
}

// Interrupted reports whether a reboot or a user has ended the last run of a container.
func Interrupted(c *corev1.ContainerStatus) bool {
	exit := podstate.LastExit(c)
	restarted := exit != nil && exit.Reason == dockercompat.ReasonStopped
	return restarted || podstate.StoppedOnRequest(c) || podstate.Rebooted(c)
}

// CrashLoops reports whether a container keeps exiting. That includes a container that runs again and has not recovered,
// so that a crash loop does not look healthy between crashes.
func CrashLoops(pod *corev1.Pod, c *corev1.ContainerStatus, roleOf composerole.Finder, now time.Time) bool {
	exit := podstate.LastExit(c)
	exits := c.RestartCount
	if c.State.Running == nil && !c.Ready {
		exits++
	}
	if exit == nil || exits < 2 || podstate.RunTime(exit) > longRun || Interrupted(c) {
		return false
	}
	if exit.ExitCode == 0 && (mayComplete(pod, c.Name) || recycles(pod, c.Name, exit, roleOf)) {
		return false
	}
	if c.Ready && podstate.SleptSince(pod, exit.FinishedAt.Time) {
		return false // Only a pod that has recovered falls asleep.
	}
	return c.State.Running == nil || !Recovered(exit, c.State.Running.StartedAt.Time, now)
}

// PodCrashLoops reports whether any container of an active pod keeps exiting.
func PodCrashLoops(pod *corev1.Pod, roleOf composerole.Finder, now time.Time) bool {
	return podstate.Active(pod) && slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
		return CrashLoops(pod, &c, roleOf, now)
	})
}

// recycles reports whether Docker's restart policy starts a container again without a delay, as workers expect after each
// batch. The clients of a server lose their connections each time.
func recycles(pod *corev1.Pod, name string, exit *corev1.ContainerStateTerminated, roleOf composerole.Finder) bool {
	hasNoDelay := podstate.RunTime(exit) >= dockerStableRun && dockercompat.OptionsOf(pod.Annotations, name).Restart != nil
	return hasNoDelay && roleOf(pod, name) != composerole.Server
}

// mayComplete reports whether a container is not restarted after it has succeeded.
func mayComplete(pod *corev1.Pod, name string) bool {
	named := func(c corev1.Container) bool { return c.Name == name }
	if i := slices.IndexFunc(pod.Spec.InitContainers, named); i >= 0 {
		return pod.Spec.InitContainers[i].RestartPolicy == nil
	}
	i := slices.IndexFunc(pod.Spec.Containers, named)
	return pod.Spec.RestartPolicy != corev1.RestartPolicyAlways && (i < 0 || pod.Spec.Containers[i].RestartPolicy == nil)
}
