package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/distribution/reference"
)

func (s *podRules) imagePull(p *patient) *problem {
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
	_, hidden, _ := strings.Cut(why, "not found; ") // The agent appends the errors that a mirror's "not found" would hide.
	node := p.pod.Spec.NodeName
	registry := identify("ImagePull", "registry", registryOf(image)) // The ID of the faults that concern all its images.
	out := &problem{id: identify("ImagePull", image), cause: "ImagePull", title: p.workload.name + " cannot pull its image",
		next: "Correct the image's name and tag, or push the image.", command: p.workload.edit()}
	switch {
	case waiting.Reason == "InvalidImageName":
		out.explanation = fmt.Sprintf("%q is not a valid image name.", image)
	case waiting.Reason == "ErrImageNeverPull":
		out.explanation = fmt.Sprintf("Image %s is not on node %s, and imagePullPolicy is Never.", image, node)
		out.next = "Push the image to a registry, and change imagePullPolicy."
	case mentions("dial tcp: lookup "):
		out.id = registry
		host, _, _ := strings.Cut(between(why, "dial tcp: lookup ", ":"), " ")
		out.explanation = fmt.Sprintf("Node %s cannot resolve %s, so it cannot pull image %s.", node, host, image)
		out.next = "Check the image's name, and the node's DNS settings."
	case mentions("x509:"):
		out.id = registry
		out.explanation = fmt.Sprintf("Node %s rejects the registry's certificate, so it cannot pull image %s: %s", node, image, quote(why[max(strings.LastIndex(why, "x509:"), 0):]))
		out.next = "Install the registry's CA certificate on the nodes, or correct the registry's certificate."
	case mentions("http response to https client", "does not look like a tls handshake"):
		out.id = registry
		out.explanation = fmt.Sprintf("The registry of image %s does not use TLS.", image)
		out.next = "Enable TLS on the registry, or configure it as a plain HTTP registry on the nodes."
	case mentions("dial tcp", "i/o timeout"):
		out.id = registry
		out.explanation = fmt.Sprintf("Node %s cannot connect to the registry of image %s: %s", node, image, quote(why[strings.LastIndexByte(why, ':')+1:]))
		out.next = "Check the registry's name, and the node's proxy and firewall settings."
	case mentions("toomanyrequests", "too many requests"):
		out.id = registry
		out.explanation = fmt.Sprintf("The registry of image %s has rate-limited node %s.", image, node)
		out.next = "Add the registry's credentials to imagePullSecrets, or use a mirror."
	case mentions("no match for platform"):
		out.explanation = fmt.Sprintf("Image %s is not built for the architecture of node %s.", image, node)
		out.next = "Build the image for that architecture, or select other nodes with the label kubernetes.io/arch."
	case mentions("unauthorized", "denied", "forbidden", "authorization failed"):
		out.id = identify("ImagePull", p.pod.Namespace, image)
		out.explanation = fmt.Sprintf("The registry denied access to image %s. The image is private or does not exist.", image)
		out.next = "Check the image's name, and add the registry's credentials to imagePullSecrets."
		for _, secret := range p.pod.Spec.ImagePullSecrets {
			if _, missing := get[corev1.Secret](s.scan, ref{secrets, p.pod.Namespace, secret.Name}); missing {
				out.id = identify("ImagePull", "secret", p.pod.Namespace, secret.Name)
				out.explanation = fmt.Sprintf("The registry denied access to image %s, and Secret %s in imagePullSecrets does not exist.", image, secret.Name)
				out.next = "Create the Secret in the pod's namespace with `kubectl create secret docker-registry`, or correct its name."
				break
			}
		}
	case strings.Contains(hidden, ": "):
		out.id = registry
		out.explanation = fmt.Sprintf("Pulling image %s failed: %s", image, quote(hidden))
		out.next, out.command = "Check the registry, and the node's proxy and firewall settings.", pods.of(p.pod).describe()
	case mentions("not found", "manifest unknown"):
		out.explanation = fmt.Sprintf("Image %s does not exist in its registry.", image)
	default:
		out.explanation = fmt.Sprintf("Pulling image %s failed: %s", image, quote(why))
		out.next, out.command = "Check the pod's events.", pods.of(p.pod).describe()
	}
	return out
}

func registryOf(image string) string {
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		return reference.Domain(named)
	}
	return image
}
