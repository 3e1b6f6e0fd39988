package advice

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Container returns "Container NAME" or "Init container NAME".
func Container(pod *corev1.Pod, name string) string {
	if _, init := podstate.SpecOf(pod, name); init {
		return "Init container " + name
	}
	return "Container " + name
}

// OfExit explains why a container has ended, or has not started.
func OfExit(pod *corev1.Pod, container string, exit *corev1.ContainerStateTerminated) Cause {
	c := Cause{
		Code:        finding.CrashLoop,
		Explanation: Exited(pod, container, exit) + "." + LastWords(exit),
		Output:      LastLine(exit),
		Summary:     Exited(pod, container, exit) + ".",
		Next:        "Read the logs of the last run.",
	}
	switch {
	case podstate.CauseOfExit(exit) == podstate.OutOfMemory:
		c.Code = finding.OutOfMemory
		c.Next = MoreMemory(pod, container)
	case NeverStarted(exit):
		reason := withoutRuntime(exit.Message)
		c.Explanation = Container(pod, container) + " could not start: " + Quote(reason)
		c.Output = reason
		c.Next = nextAfterStartError(reason)
	case exit.ExitCode == 0:
		c.Next = "Keep the process in the foreground, or run it as a task that is not restarted."
	}
	return c
}

// nextAfterStartError returns the next step after an error of runc, which reports its causes only as text.
func nextAfterStartError(reason string) string {
	isExec := strings.HasPrefix(reason, "exec: ")
	switch {
	case isExec && strings.HasSuffix(reason, "permission denied"):
		return "Check that the command is a file that the container's user may execute."
	case isExec:
		return "Correct the command or the entrypoint, or use an image that has this executable."
	case strings.Contains(reason, "OOM-killed"):
		return "Raise the container's memory limit."
	case strings.HasPrefix(reason, "cannot mount") && strings.HasSuffix(reason, "not a directory"):
		return "Mount a file onto a file, and a directory onto a directory. Check that the source exists."
	}
	return "Check the container's working directory, mounts and security settings."
}

// failedExec matches the line that runc logs if the kernel rejects an executable. The container then only exits with an error.
var failedExec = regexp.MustCompile(`^exec \S.*: (exec format error|no such file or directory)$`)

// WithLog returns the cause of a crash with the next step that its log suggests.
func (c Cause) WithLog(lines []string) Cause {
	if c.Code != finding.CrashLoop || len(lines) == 0 {
		return c
	}
	switch match := failedExec.FindStringSubmatch(lines[len(lines)-1]); {
	case match == nil:
	case match[1] == "exec format error":
		c.Next = "Use an image for the node's architecture. If the file is a script, begin it with a line such as `#!/bin/sh`."
	default:
		c.Next = "The file exists, but its interpreter or dynamic loader does not. " +
			"In a script, check the first line, and replace Windows line endings (CRLF) with LF."
	}
	return c
}

// NeverStarted reports whether the runtime has failed before the container's process ran.
func NeverStarted(exit *corev1.ContainerStateTerminated) bool {
	return exit.Reason == "StartError" || exit.Reason == "ContainerCannotRun"
}

// failedMount matches an error of runc that repeats the node's internal paths between the target and the reason.
var failedMount = regexp.MustCompile(`^error mounting ".*" to rootfs at ("[^"]*").*: ([^:]*)$`)

// withoutRuntime removes the parts of an error that only name the layers of containerd and runc.
func withoutRuntime(message string) string {
	for _, layer := range []string{
		"failed to create containerd task: ",
		"failed to create shim task: ",
		"OCI runtime create failed: ",
		"OCI runtime exec failed: ",
		"runc create failed: ",
		"unable to start container process: ",
		"error during container init: ",
	} {
		if _, rest, found := strings.Cut(message, layer); found {
			message = rest
		}
	}
	message = strings.TrimSuffix(strings.TrimSpace(message), ": unknown")
	return failedMount.ReplaceAllString(message, "cannot mount a volume at $1: $2")
}

// Exited describes how a container ended, without a full stop.
func Exited(pod *corev1.Pod, name string, exit *corev1.ContainerStateTerminated) string {
	who := Container(pod, name)
	isKilled := podstate.CauseOfExit(exit) == podstate.OutOfMemory
	switch {
	case isKilled && slices.Contains([]int32{0, 137}, exit.ExitCode):
		return who + " was killed " + ForMemory(pod, name)
	case isKilled:
		return fmt.Sprintf("%s exited with code %d, after a process in it was killed %s", who, exit.ExitCode, ForMemory(pod, name))
	case NeverStarted(exit):
		return who + " could not start"
	}
	meaning := map[int32]string{126: " (not executable)", 127: " (command not found)", 134: " (SIGABRT)", 137: " (SIGKILL)", 139: " (SIGSEGV)", 143: " (SIGTERM)"}
	text := fmt.Sprintf("%s exited with code %d%s", who, exit.ExitCode, meaning[exit.ExitCode])
	if podstate.RunTime(exit) < 2*time.Second {
		return text + " right after it started"
	}
	return fmt.Sprintf("%s after %s", text, podstate.RunTime(exit).Round(time.Second))
}

// LastWords returns the last line of a container's termination message, as a sentence to append.
func LastWords(exit *corev1.ContainerStateTerminated) string {
	line := LastLine(exit)
	if line == "" {
		return ""
	}
	return " Its last message was: " + Quote(line)
}

// LastLine returns the last line of a container's termination message.
func LastLine(exit *corev1.ContainerStateTerminated) string {
	message := strings.TrimSpace(exit.Message)
	if NeverStarted(exit) {
		message = withoutRuntime(message)
	}
	return message[strings.LastIndexByte(message, '\n')+1:]
}

// memoryLimit names the limit of a container, or returns "".
func memoryLimit(pod *corev1.Pod, container string) string {
	spec, _ := podstate.SpecOf(pod, container)
	if limit := spec.Resources.Limits.Memory(); !limit.IsZero() {
		return "a memory limit of " + limit.String()
	}
	if all := pod.Spec.Resources; all != nil && !all.Limits.Memory().IsZero() {
		return "the pod's memory limit of " + all.Limits.Memory().String()
	}
	return ""
}

// ForMemory says why the kernel has killed a process of a container. It does not blame the limit, because the status and
// the metrics are the same if the node has run out of memory first.
func ForMemory(pod *corev1.Pod, container string) string {
	if limit := memoryLimit(pod, container); limit != "" {
		return "for lack of memory, with " + limit
	}
	return "without a memory limit, when its node ran out of memory"
}

// MoreMemory returns the next step after an OOM kill.
func MoreMemory(pod *corev1.Pod, container string) string {
	if memoryLimit(pod, container) == "" {
		return "Set a memory request that covers the application's use, and free memory on node " + pod.Spec.NodeName + "."
	}
	return "If the container's memory use reaches its limit, raise the limit and the request. Otherwise node " + pod.Spec.NodeName +
		" ran out of memory: raise the request, or move pods to other nodes."
}

// OfConfig explains why a container cannot be created.
func OfConfig(pod *corev1.Pod, container string, why finding.Args) Cause {
	c := Cause{
		Code:        finding.InvalidConfig,
		Explanation: Container(pod, container) + " cannot be created: " + Quote(strings.TrimPrefix(why.Detail, "create container "+container+": ")),
		Output:      why.Detail,
		Summary:     Container(pod, container) + " cannot be created.",
		Next:        "Correct the container's settings, or use another image.",
	}
	if strings.Contains(why.Detail, "no space left on device") {
		c.Next = "Free disk space on node " + pod.Spec.NodeName + "."
	}
	if why.Fault == finding.RunsAsRoot {
		c.Output = "" // The agent has worded this detail.
		c.Next = "Set securityContext.runAsUser to a user ID other than 0, or use an image with a numeric non-root USER."
	}
	return c
}

// OfHealthCheck explains why a container of a Compose service is unhealthy. output may be empty.
func OfHealthCheck(pod *corev1.Pod, container, output string) Cause {
	c := Cause{
		Code:        finding.NotReady,
		Explanation: Container(pod, container) + " runs, but fails its health check",
		Next:        "Check the health check's command, and read the logs.",
	}
	output = strings.TrimPrefix(output, "container "+container+":") // The condition covers the whole pod.
	if strings.TrimSpace(output) == "" {
		c.Explanation += "."
	} else {
		c.Summary = c.Explanation + "."
		c.Output = strings.TrimSpace(withoutRuntime(output))
		c.Explanation += ": " + Quote(c.Output)
	}
	return c
}
