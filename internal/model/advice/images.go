package advice

import (
	"cmp"
	"fmt"

	"github.com/distribution/reference"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/text/clip"
)

// ImageOf returns a container's image as its pod names it.
func ImageOf(pod *corev1.Pod, c *corev1.ContainerStatus) string {
	spec, _ := podstate.SpecOf(pod, c.Name)
	return clip.Ellipsis(cmp.Or(spec.Image, c.Image), maxQuote)
}

// RegistryOf returns the registry of an image, or the image if its name is invalid.
func RegistryOf(image string) string {
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		return reference.Domain(named)
	}
	return image
}

// OfPull explains why a waiting container has no image. why is the finding of the pull.
func OfPull(pod *corev1.Pod, container *corev1.ContainerStatus, why finding.Args) Cause {
	image := ImageOf(pod, container)
	c := Cause{Code: finding.ImagePull}
	switch container.State.Waiting.Reason {
	case "InvalidImageName":
		c.Explanation = fmt.Sprintf("%q is not a valid image name.", image)
		c.Next = correctImage
		return c
	case "ErrImageNeverPull":
		c.Explanation = fmt.Sprintf("Image %s is not on node %s, and imagePullPolicy is Never.", image, pod.Spec.NodeName)
		c.Next = "Push the image to a registry, and change imagePullPolicy."
		return c
	}
	c.Explanation, c.Next = explainPull(pod.Spec.NodeName, image, why)
	if why.Fault == finding.AccessDenied || why.Fault == finding.RegistryRateLimited {
		c.Actions = []Action{registryLogin(pod.Namespace, RegistryOf(image))}
	}
	return c
}

func registryLogin(namespace, registry string) Action {
	return Action{Kind: AddRegistryLogin, Target: Target{Resource: "secrets", Kind: "Secret", Namespace: namespace}, Part: registry}
}

const correctImage = "Correct the image's name and tag, or push the image."

func explainPull(node, image string, why finding.Args) (explanation, next string) {
	switch why.Fault {
	case finding.RegistryUnresolved:
		return fmt.Sprintf("Node %s cannot resolve %s, so it cannot pull image %s.", node, why.Host, image),
			"Check the image's name, and the node's DNS settings."
	case finding.RegistryUntrusted:
		return fmt.Sprintf("Node %s rejects the registry's certificate, so it cannot pull image %s: %s", node, image, Quote(why.Detail)),
			"Install the registry's CA certificate on the nodes, or correct the registry's certificate."
	case finding.RegistryWithoutTLS:
		return fmt.Sprintf("The registry of image %s does not use TLS.", image),
			"Enable TLS on the registry, or configure it as a plain HTTP registry on the nodes."
	case finding.RegistryUnreachable:
		return fmt.Sprintf("Node %s cannot connect to the registry of image %s: %s", node, image, Quote(why.Detail)),
			"Check the registry's name, and the node's proxy and firewall settings."
	case finding.RegistryRateLimited:
		return fmt.Sprintf("The registry of image %s has rate-limited node %s.", image, node),
			"Add a login for the registry (imagePullSecrets), or use a mirror."
	case finding.RegistryFailed:
		return fmt.Sprintf("Pulling image %s failed: %s", image, Quote(why.Detail)),
			"Check the registry, and the node's proxy and firewall settings."
	case finding.WrongPlatform:
		return fmt.Sprintf("Image %s is not built for the architecture of node %s.", image, node),
			"Build the image for that architecture, or select other nodes with the label kubernetes.io/arch."
	case finding.AccessDenied:
		return fmt.Sprintf("The registry denied access to image %s. The image is private or does not exist.", image),
			"Check the image's name, and add or correct the login for the registry (imagePullSecrets)."
	case finding.ImageNotFound:
		return fmt.Sprintf("Image %s does not exist in its registry.", image), correctImage
	}
	return fmt.Sprintf("Pulling image %s failed: %s", image, Quote(why.Detail)), "Check the pod's events."
}
