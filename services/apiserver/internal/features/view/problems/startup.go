package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// starting explains why a scheduled pod's containers have not started.
func (s *scan) starting(p *patient) *problem {
	out := &problem{cause: "SlowStart", title: p.workload.name + " cannot start", next: "Check the pod's events.", command: pods.of(p.pod).describe()}
	e := s.lastEvent(pods, p.pod, "FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "FailedPrepareDynamicResources", "Pulling", "Pulled", "Started")
	if e != nil && e.Type == corev1.EventTypeWarning {
		if missing := missingConfig(p, e.Message); missing != nil || !s.past(p.since, grace) {
			return missing
		}
		if out.cause, out.explanation = "SandboxFailed", sentence(e.Message); e.Reason == "FailedMount" || e.Reason == "FailedAttachVolume" {
			out.cause, out.title, out.next = "MountFailed", p.workload.name+" cannot mount a volume", "Correct the volume in the pod's spec, or repair its storage."
		}
		return out
	}
	for _, c := range p.pod.Status.InitContainerStatuses {
		if c.State.Running != nil && !c.Ready {
			if !s.past(c.State.Running.StartedAt.Time, recently) {
				return nil
			}
			out.cause, out.title = "InitStuck", p.workload.name+" waits for an init container"
			out.explanation = fmt.Sprintf("Init container %s has run for more than 10 minutes, and the other containers wait for it.", c.Name)
			out.next, out.command = "Read its logs to see what it waits for.", containerLogs(p.pod, c.Name)
			return out
		}
	}
	if !s.past(latest(p.since, condition(p.pod, corev1.PodInitialized).LastTransitionTime.Time), recently) {
		return nil
	}
	out.explanation = fmt.Sprintf("Node %s has not started the containers of pod %s within 10 minutes. It may be pulling a large image.", p.pod.Spec.NodeName, p.pod.Name)
	return out
}

func (s *scan) imagePull(p *patient) *problem {
	spec, _ := specOf(p.pod, p.container.Name)
	image, waiting := shorten(cmp.Or(spec.Image, p.container.Image), maxQuote), p.container.State.Waiting
	why := waiting.Message
	if _, cause, ok := strings.Cut(why, "ErrImagePull: "); ok { // The same text during the backoff.
		why = cause
	}
	mentions := func(words ...string) bool {
		text := strings.ToLower(strings.ReplaceAll(why, image, ""))
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(text, w) })
	}
	node := p.pod.Spec.NodeName
	out := &problem{id: identify("ImagePull", p.pod.Namespace, image), cause: "ImagePull", title: p.workload.name + " cannot pull its image",
		next: "Correct the image's name and tag, or push the image.", command: p.workload.edit()}
	switch {
	case waiting.Reason == "InvalidImageName":
		out.explanation = fmt.Sprintf("%q is not a valid image name.", image)
	case waiting.Reason == "ErrImageNeverPull":
		out.explanation = fmt.Sprintf("Image %s is not on node %s, and imagePullPolicy is Never.", image, node)
		out.next = "Push the image to a registry, and change imagePullPolicy."
	case mentions("dial tcp: lookup "):
		host, _, _ := strings.Cut(between(why, "dial tcp: lookup ", ":"), " ")
		out.explanation = fmt.Sprintf("Node %s cannot resolve %s, so it cannot pull image %s.", node, host, image)
		out.next = "Check the image's name, and the node's DNS settings."
	case mentions("x509:"):
		out.explanation = fmt.Sprintf("Node %s rejects the registry's certificate, so it cannot pull image %s: %s", node, image, quote(why[max(strings.LastIndex(why, "x509:"), 0):]))
		out.next = "Install the registry's CA certificate on the nodes, or correct the registry's certificate."
	case mentions("http response to https client"):
		out.explanation = fmt.Sprintf("The registry of image %s does not use TLS.", image)
		out.next = "Enable TLS on the registry, or configure it as a plain HTTP registry on the nodes."
	case mentions("dial tcp", "i/o timeout"):
		out.explanation = fmt.Sprintf("Node %s cannot connect to the registry of image %s: %s", node, image, quote(why[strings.LastIndexByte(why, ':')+1:]))
		out.next = "Check the registry's name, and the node's proxy and firewall settings."
	case mentions("toomanyrequests", "too many requests"):
		out.explanation = fmt.Sprintf("The registry of image %s has rate-limited node %s.", image, node)
		out.next = "Add the registry's credentials to imagePullSecrets, or use a mirror."
	case mentions("no match for platform"):
		out.explanation = fmt.Sprintf("Image %s is not built for the architecture of node %s.", image, node)
		out.next = "Build the image for that architecture, or select other nodes with the label kubernetes.io/arch."
	case mentions("unauthorized", "denied", "forbidden", "authorization failed"):
		out.explanation = fmt.Sprintf("The registry denied access to image %s. The image is private or does not exist.", image)
		out.next = "Check the image's name, and add the registry's credentials to imagePullSecrets."
		for _, secret := range p.pod.Spec.ImagePullSecrets {
			if _, missing := get[corev1.Secret](s, ref{secrets, p.pod.Namespace, secret.Name}); missing {
				out.explanation = fmt.Sprintf("The registry denied access to image %s, and Secret %s in imagePullSecrets does not exist.", image, secret.Name)
				out.next = "Create the Secret in the pod's namespace with `kubectl create secret docker-registry`, or correct its name."
				break
			}
		}
	case mentions("not found", "manifest unknown"):
		out.explanation = fmt.Sprintf("Image %s does not exist in its registry.", image)
	default:
		out.explanation = fmt.Sprintf("Pulling image %s failed: %s", image, quote(why))
		out.next, out.command = "Check the pod's events.", pods.of(p.pod).describe()
	}
	return out
}

func (s *scan) config(p *patient) *problem {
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
	for _, k := range []kind{{"ConfigMap", "configmaps"}, secrets} {
		word, r := strings.ToLower(k.name), ref{kind: k, namespace: p.pod.Namespace}
		if r.name = between(message, word+` "`, `" not found`); r.name != "" && !strings.Contains(r.name, `"`) {
			return &problem{id: identify("Missing"+k.name, r.namespace, r.name), cause: "Missing" + k.name, title: fmt.Sprintf("%s %s is missing", k.name, r.name),
				explanation: fmt.Sprintf("The pods of %s cannot start, because they need %s %s, which does not exist.", p.workload.name, k.name, r.name),
				next:        fmt.Sprintf("Create the %s, or correct its name. The pods then start automatically.", k.name), command: shell("kubectl get %s -n %s", k.resource, r.namespace)}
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
