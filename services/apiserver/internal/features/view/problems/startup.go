package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

const initStuck = "InitStuck"

// starting explains why a scheduled pod's containers have not started.
func (s *podRules) starting(p *patient) *problem {
	out := &problem{cause: "SlowStart", title: p.workload.name + " cannot start", next: "Check the pod's events.", command: pods.of(p.pod).describe()}
	e := s.lastEvent(pods, p.pod, "FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "FailedPrepareDynamicResources", "Pulling", "Pulled", "Started")
	if e != nil && e.Type == corev1.EventTypeWarning {
		if missing := missingConfig(p, e.Message); missing != nil || !s.past(p.since, grace) {
			return missing
		}
		if out.cause, out.explanation = "SandboxFailed", sentence(e.Message); e.Reason == "FailedMount" || e.Reason == "FailedAttachVolume" {
			out.cause, out.title, out.next = "MountFailed", p.workload.name+" cannot mount a volume", "Correct the volume in the pod's spec, or repair its storage."
		} else if strings.Contains(e.Message, "network") { // All pods of the node share the cause.
			out.id = identify(out.cause, p.pod.Spec.NodeName)
		}
		return out
	}
	for _, c := range p.pod.Status.InitContainerStatuses {
		if c.State.Running != nil && !c.Ready {
			return s.waitsForInit(p, c)
		}
	}
	if !s.past(latest(p.since, condition(p.pod, corev1.PodInitialized).LastTransitionTime.Time), recently) {
		return nil
	}
	out.explanation = fmt.Sprintf("Node %s has not started the containers of pod %s within 10 minutes. It may be pulling a large image.", p.pod.Spec.NodeName, p.pod.Name)
	return out
}

// waitsForInit reports an init container that runs for long. One that keeps logging the same line is reported sooner.
func (s *podRules) waitsForInit(p *patient, c corev1.ContainerStatus) *problem {
	out := &problem{cause: initStuck, title: p.workload.name + " waits for an init container", log: logOfRun(p.pod, c.Name),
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

func (s *podRules) config(p *patient) *problem {
	message, _, _ := strings.Cut(p.container.State.Waiting.Message, ` (pod: "`) // The suffix repeats the names.
	out := &problem{cause: "InvalidConfig", title: p.workload.name + " cannot start",
		explanation: label(p.pod, p.container.Name) + " cannot be created: " + quote(message),
		next:        "Correct the container's spec.", command: p.workload.edit()}
	if strings.Contains(message, "runAsNonRoot") {
		out.next = "Set securityContext.runAsUser to a user ID other than 0, or use an image with a numeric non-root USER."
	}
	return cmp.Or(missingConfig(p, message), out)
}

// missingConfig recognizes the agent's and the kubelet's messages about a missing ConfigMap, Secret or key. All
// workloads that need the same object share the problem.
func missingConfig(p *patient, message string) *problem {
	for _, k := range []kind{configMaps, secrets} {
		word, r := strings.ToLower(k.name), ref{kind: k, namespace: p.pod.Namespace}
		if r.name = between(message, word+` "`, `" not found`); r.name != "" && !strings.Contains(r.name, `"`) {
			return &problem{id: identify("Missing"+k.name, r.namespace, r.name), cause: "Missing" + k.name, title: fmt.Sprintf("%s %s is missing", k.name, r.name),
				explanation: fmt.Sprintf("The pods of %s cannot start, because they need %s %s, which does not exist.", p.workload.name, k.name, r.name),
				next:        fmt.Sprintf("Create the %s, or correct its name. The pods then start automatically.", k.name), command: k.in(r.namespace).list()}
		}
		key := between(message, "couldn't find key ", " in "+k.name+" ")
		if key != "" {
			r.name = message[strings.LastIndexByte(message, '/')+1:]
		} else if _, rest, ok := strings.Cut(message, word+" references non-existent "); ok {
			_, key, _ = strings.Cut(rest, "key: ")
			r.name = sourceOfKey(p.pod, k, key)
		}
		if key != "" && r.name != "" {
			return &problem{id: identify("MissingKey", k.name, r.namespace, r.name, key), cause: "MissingKey", title: fmt.Sprintf("%s %s has no key %s", k.name, r.name, key),
				explanation: fmt.Sprintf("The pods of %s cannot start, because they need the key %s of %s %s.", p.workload.name, key, k.name, r.name),
				next:        "Add the key, or correct the reference to it. The pods then start automatically.", command: r.edit()}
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
