package diagnosis

import (
	"cmp"
	"fmt"

	"github.com/distribution/reference"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/text/clip"
)

func (s *podRules) imagePull(p *podGroup) *problem {
	spec, _ := specOf(p.pod, p.container.Name)
	image := clip.Ellipsis(cmp.Or(spec.Image, p.container.Image), maxQuote)
	out := &problem{
		id:      identify(finding.ImagePull, image),
		cause:   finding.ImagePull,
		title:   p.workload.name + " cannot pull its image",
		unable:  "pull images",
		next:    "Correct the image's name and tag, or push the image.",
		command: p.workload.edit(),
	}
	switch p.container.State.Waiting.Reason {
	case "InvalidImageName":
		out.explanation = fmt.Sprintf("%q is not a valid image name.", image)
	case "ErrImageNeverPull":
		out.explanation = fmt.Sprintf("Image %s is not on node %s, and imagePullPolicy is Never.", image, p.pod.Spec.NodeName)
		out.next = "Push the image to a registry, and change imagePullPolicy."
	default:
		s.explainPull(out, p.pod, image, s.pullFinding(p, image).Args)
	}
	return out
}

func (s *podRules) pullFinding(p *podGroup, image string) finding.Finding {
	waiting := p.container.State.Waiting
	pullFailed := waiting.Reason == "ErrImagePull" || waiting.Reason == "ImagePullBackOff"
	attached := s.attached(p.pod, "Failed", func(_ *corev1.Event, f finding.Finding) bool {
		return pullFailed && f.Code == finding.ImagePull && f.Args.Container == p.container.Name
	})
	if attached != nil {
		return attached[0]
	}
	return cause.OfImagePull(image, waiting.Message)
}

// explainPull completes the problem of a failed pull.
func (s *podRules) explainPull(out *problem, pod *corev1.Pod, image string, why finding.Args) {
	node := pod.Spec.NodeName
	registry := identify(finding.ImagePull, "registry", registryOf(image)) // The ID of the faults that concern all its images.
	switch why.Fault {
	case finding.RegistryUnresolved:
		out.id = registry
		out.explanation = fmt.Sprintf("Node %s cannot resolve %s, so it cannot pull image %s.", node, why.Host, image)
		out.next = "Check the image's name, and the node's DNS settings."
	case finding.RegistryUntrusted:
		out.id = registry
		out.explanation = fmt.Sprintf("Node %s rejects the registry's certificate, so it cannot pull image %s: %s", node, image, quote(why.Detail))
		out.next = "Install the registry's CA certificate on the nodes, or correct the registry's certificate."
	case finding.RegistryWithoutTLS:
		out.id = registry
		out.explanation = fmt.Sprintf("The registry of image %s does not use TLS.", image)
		out.next = "Enable TLS on the registry, or configure it as a plain HTTP registry on the nodes."
	case finding.RegistryUnreachable:
		out.id = registry
		out.explanation = fmt.Sprintf("Node %s cannot connect to the registry of image %s: %s", node, image, quote(why.Detail))
		out.next = "Check the registry's name, and the node's proxy and firewall settings."
	case finding.RegistryRateLimited:
		out.id = registry
		out.explanation = fmt.Sprintf("The registry of image %s has rate-limited node %s.", image, node)
		out.next = "Add the registry's credentials to imagePullSecrets, or use a mirror."
	case finding.RegistryFailed:
		out.id = registry
		out.explanation = fmt.Sprintf("Pulling image %s failed: %s", image, quote(why.Detail))
		out.next = "Check the registry, and the node's proxy and firewall settings."
		out.command = pods.of(pod).describe()
	case finding.WrongPlatform:
		out.explanation = fmt.Sprintf("Image %s is not built for the architecture of node %s.", image, node)
		out.next = "Build the image for that architecture, or select other nodes with the label kubernetes.io/arch."
	case finding.AccessDenied:
		s.explainDeniedPull(out, pod, image)
	case finding.ImageNotFound:
		out.explanation = fmt.Sprintf("Image %s does not exist in its registry.", image)
	default:
		out.explanation = fmt.Sprintf("Pulling image %s failed: %s", image, quote(why.Detail))
		out.next = "Check the pod's events."
		out.command = pods.of(pod).describe()
	}
}

func (s *podRules) explainDeniedPull(out *problem, pod *corev1.Pod, image string) {
	for _, secret := range pod.Spec.ImagePullSecrets {
		if _, missing := get[corev1.Secret](s.scan, ref{secrets, pod.Namespace, secret.Name}); missing {
			out.id = identify(finding.ImagePull, "secret", pod.Namespace, secret.Name)
			out.explanation = fmt.Sprintf("The registry denied access to image %s, and Secret %s in imagePullSecrets does not exist.", image, secret.Name)
			out.next = "Create the Secret in the pod's namespace with `kubectl create secret docker-registry`, or correct its name."
			return
		}
	}
	out.id = identify(finding.ImagePull, pod.Namespace, image)
	out.explanation = fmt.Sprintf("The registry denied access to image %s. The image is private or does not exist.", image)
	out.next = "Check the image's name, and add the registry's credentials to imagePullSecrets."
}

func registryOf(image string) string {
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		return reference.Domain(named)
	}
	return image
}
