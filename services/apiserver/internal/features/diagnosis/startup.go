package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/instant"
)

// starting explains why a scheduled pod's containers have not started.
func (s *podRules) starting(p *podGroup) *problem {
	out := &problem{cause: finding.SlowStart, title: p.workload.name + " cannot start", unable: "start",
		next: "Check the pod's events.", command: pods.of(p.pod).describe()}
	e := s.lastEvent(pods, p.pod, "FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "FailedPrepareDynamicResources", "Pulling", "Pulled", "Started")
	if e != nil && e.Type == corev1.EventTypeWarning {
		return s.failedSetup(p, e, out)
	}
	if hook := s.hangingPostStart(p); hook != nil {
		return hook
	}
	if slices.ContainsFunc(p.pod.Status.InitContainerStatuses, initRuns) {
		return s.hangingInit(p)
	}
	if !s.past(instant.Latest(p.since, condition(p.pod, corev1.PodInitialized).LastTransitionTime.Time), recently) {
		return nil
	}
	out.explanation = fmt.Sprintf("Node %s has not started the containers of pod %s within 10 minutes. It may be pulling a large image.", p.pod.Spec.NodeName, p.pod.Name)
	hasHook := func(c corev1.Container) bool { return c.Lifecycle != nil && c.Lifecycle.PostStart != nil }
	if e == nil && slices.ContainsFunc(p.pod.Spec.Containers, hasHook) { // The events may have expired.
		out.explanation += " A postStart hook that does not return has the same effect."
	}
	return out
}

// initRuns reports whether the other containers wait for an init container.
func initRuns(c corev1.ContainerStatus) bool { return c.State.Running != nil && !c.Ready }

// hangingInit returns the problem of the init container that a pod waits for, or nil.
func (s *podRules) hangingInit(p *podGroup) *problem {
	statuses := p.pod.Status.InitContainerStatuses
	i := slices.IndexFunc(statuses, initRuns)
	if i < 0 {
		return nil
	}
	out := s.waitsForInit(p, statuses[i])
	if spec, _ := podstate.SpecOf(p.pod, statuses[i].Name); out != nil && spec.StartupProbe != nil {
		if why := s.probeFailure(p.pod, "Startup", time.Time{}); why != "" {
			out.note("probe", "Its startup probe fails: "+why)
		}
	}
	return out
}

// failedSetup completes the problem of a pod whose volumes or sandbox have failed. It returns nil during the grace period.
func (s *podRules) failedSetup(p *podGroup, e *corev1.Event, out *problem) *problem {
	found := cause.OfEvent(e)
	if missing := missingConfig(p, found); missing != nil {
		return missing
	}
	if found.Code == finding.HostPathLost {
		return lostHostPath(p, found.Args.Key)
	}
	if !s.past(p.since, grace) {
		return nil
	}
	out.explanation = sentence(e.Message)
	if e.Reason == "FailedMount" || e.Reason == "FailedAttachVolume" {
		out.cause = finding.MountFailed
		out.title = p.workload.name + " cannot mount a volume"
		out.unable = "mount a volume"
		out.next = "Correct the volume in the pod's spec, or repair its storage."
		return out
	}
	out.cause = finding.SandboxFailed
	if found.Args.Fault == finding.PodNetwork { // All pods of the node share the cause.
		out.id = identify(out.cause, p.pod.Spec.NodeName)
	}
	return out
}

// waitsForInit reports an init container that runs for long. One that keeps logging the same line is reported sooner.
func (s *podRules) waitsForInit(p *podGroup, c corev1.ContainerStatus) *problem {
	out := &problem{cause: finding.InitStuck, title: p.workload.name + " waits for an init container", log: logOfRun(p.pod, c.Name),
		next: "Read its logs to see what it waits for.", command: containerLogs(p.pod, c.Name)}
	switch started := c.State.Running.StartedAt.Time; {
	case s.past(started, recently):
		out.explanation = fmt.Sprintf("Init container %s has run for more than 10 minutes, and the other containers wait for it.", c.Name)
	case s.past(started, startGrace) && repeats(s.logLines(out.log)):
		out.explanation = fmt.Sprintf("Init container %s keeps logging the same line, and the other containers wait for it.", c.Name)
	default:
		return nil
	}
	return out
}

// repeats reports whether the last line of a log has occurred three times, with little else. A migration that logs "OK"
// after each step makes progress.
func repeats(lines []string) bool {
	counts := map[string]int{}
	for _, line := range lines {
		counts[line]++
	}
	return len(lines) > 0 && counts[lines[len(lines)-1]] >= 3 && len(counts) <= 3
}

// config explains why a container cannot be created.
func (s *podRules) config(p *podGroup) *problem {
	found := s.configFinding(p)
	if missing := missingConfig(p, found); missing != nil {
		return missing
	}
	if found.Code == finding.MissingDevice {
		return missingDevice(p, found.Args.Key)
	}
	found.Args.Detail = cmp.Or(found.Args.Detail, p.container.State.Waiting.Message)
	out := &problem{title: p.workload.name + " cannot start", unable: "start", command: p.workload.edit()}
	why := advice.OfConfig(p.pod, p.container.Name, found.Args)
	why.Explanation = s.explanationOf(p.pod, why)
	out.explainWith(why)
	return out
}

func missingDevice(p *podGroup, path string) *problem {
	node := p.pod.Spec.NodeName
	return &problem{
		cause:       finding.MissingDevice,
		title:       fmt.Sprintf("%s needs the device %s", p.workload.name, path),
		explanation: fmt.Sprintf("%s cannot start, because node %s has no device %s.", advice.Container(p.pod, p.container.Name), node, path),
		next: "Connect the device or load its driver, and the container starts automatically. If the path changes, use one in /dev/serial/by-id or " +
			"/dev/disk/by-id. If another node has the device, select that node, in Compose with the placement constraint `node.hostname == NAME`.",
		command: pods.of(p.pod).describe(),
	}
}

// configFinding uses only the event that reports the container's current error. Containers with the same error share it.
func (s *podRules) configFinding(p *podGroup) finding.Finding {
	current := p.container.State.Waiting.Message
	attached := s.attached(p.pod, "Failed", func(e *corev1.Event, f finding.Finding) bool {
		return f.Code != finding.ImagePull && warning.Quotes(e, current)
	})
	if attached != nil {
		return attached[0]
	}
	return cause.OfContainerConfig(current)
}

// missingConfig returns the problem of a missing ConfigMap, Secret or key, or nil for any other finding. All workloads
// that need the same object share the problem.
func missingConfig(p *podGroup, found finding.Finding) *problem {
	r := ref{configMaps, p.pod.Namespace, found.Subject.Name}
	if found.Subject.Kind == secrets.name {
		r.kind = secrets
	}
	switch found.Code {
	case finding.MissingConfigMap, finding.MissingSecret:
		return &problem{
			id:          identify(found.Code, r.namespace, r.name),
			cause:       found.Code,
			title:       fmt.Sprintf("%s %s is missing", r.kind.name, r.name),
			explanation: fmt.Sprintf("The pods of %s cannot start, because they need %s %s, which does not exist.", p.workload.name, r.kind.name, r.name),
			next:        fmt.Sprintf("Create the %s, or correct its name. The pods then start automatically.", r.kind.name),
			command:     r.kind.in(r.namespace).list(),
		}
	case finding.MissingKey:
		key := found.Args.Key
		r.name = cmp.Or(r.name, sourceOfKey(p.pod, r.kind, key))
		if r.name == "" {
			return nil
		}
		return &problem{
			id:          identify(found.Code, r.kind.name, r.namespace, r.name, key),
			cause:       found.Code,
			title:       fmt.Sprintf("%s %s has no key %s", r.kind.name, r.name, key),
			explanation: fmt.Sprintf("The pods of %s cannot start, because they need the key %s of %s %s.", p.workload.name, key, r.kind.name, r.name),
			next:        "Add the key, or correct the reference to it. The pods then start automatically.",
			command:     r.edit(),
		}
	}
	return nil
}

// sourceOfKey returns the name of the ConfigMap or Secret from which a pod mounts a key.
func sourceOfKey(pod *corev1.Pod, k kind, key string) string {
	isKey := func(item corev1.KeyToPath) bool { return item.Key == key }
	for _, v := range pod.Spec.Volumes {
		if k == secrets && v.Secret != nil && slices.ContainsFunc(v.Secret.Items, isKey) {
			return v.Secret.SecretName
		}
		if k != secrets && v.ConfigMap != nil && slices.ContainsFunc(v.ConfigMap.Items, isKey) {
			return v.ConfigMap.Name
		}
	}
	return ""
}
