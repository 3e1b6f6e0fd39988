package diagnosis

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
)

func (s *podRules) imagePull(p *podGroup) *problem {
	image := advice.ImageOf(p.pod, p.container)
	out := &problem{
		id:      identify(finding.ImagePull, image),
		title:   p.workload.name + " cannot pull its image",
		unable:  "pull images",
		command: p.workload.edit(),
	}
	if reason := p.container.State.Waiting.Reason; reason == "InvalidImageName" || reason == "ErrImageNeverPull" {
		out.explainWith(advice.OfPull(p.pod, p.container, finding.Args{}))
		return out
	}
	why := s.pullFinding(p, image).Args
	if why.Fault == "" || why.Fault == finding.RegistryFailed {
		out.command = pods.of(p.pod).describe()
	}
	out.explainWith(advice.OfPull(p.pod, p.container, why))
	switch why.Fault {
	case finding.RegistryUnresolved, finding.RegistryUntrusted, finding.RegistryWithoutTLS,
		finding.RegistryUnreachable, finding.RegistryRateLimited, finding.RegistryFailed:
		out.id = identify(finding.ImagePull, "registry", advice.RegistryOf(image)) // These faults concern all its images.
	case finding.AccessDenied:
		s.explainDeniedPull(out, p.pod, image)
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

func (s *podRules) explainDeniedPull(out *problem, pod *corev1.Pod, image string) {
	for _, secret := range pod.Spec.ImagePullSecrets {
		if _, missing := get[corev1.Secret](s.scan, ref{secrets, pod.Namespace, secret.Name}); missing {
			out.id = identify(finding.ImagePull, "secret", pod.Namespace, secret.Name)
			out.explanation = fmt.Sprintf("The registry denied access to image %s, and Secret %s in imagePullSecrets does not exist.", image, secret.Name)
			out.next = "Create the Secret in the pod's namespace or correct its name, or add a login for the registry."
			return
		}
	}
	out.id = identify(finding.ImagePull, pod.Namespace, image)
}
