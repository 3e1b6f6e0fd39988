package rotate

import (
	"io"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

// lockedOut lists what always stops working when the old key is dropped.
var lockedOut = map[rotationv1.Key]string{
	rotationv1.Key_KEY_CA: `The old CA will be dropped. From then on these stop working:
  kubeconfigs that were not updated by ` + "`muster rotate kubeconfig`" + `
  certificates from the old CA, including those from CertificateSigningRequests
  all existing join tokens
`,
	rotationv1.Key_KEY_SIGNING: `The old signing key will be dropped. From then on these stop working:
  older tokens from ` + "`kubectl create token`" + `, and copies of the tokens in Secrets
  programs in pods that read their token only once; Kubernetes client libraries reload it
`,
}

// Warn prints what may lose access when a rotation is finished.
func Warn(out io.Writer, s *rotationv1.StatusResponse, running []*corev1.Pod) {
	text := lockedOut[s.GetKey()]
	if s.GetKey() == rotationv1.Key_KEY_CA {
		if skipped := behind(s, true); len(skipped) > 0 {
			text += "\nThese were skipped and are out of date. Members among them must rejoin with a new token:\n" + indented(skipped)
		}
		if pods := startedBefore(running, s.GetSince().AsTime()); len(pods) > 0 {
			text += "\nThese pods started before the new CA was published. Restart those that call the API and\nread ca.crt only once, as most programs do:\n" + indented(pods)
		}
	}
	_, _ = io.WriteString(out, text)
}

// startedBefore lists the pods that mount a token and have a container that started before a time. It skips
// Muster's ingress proxies, which reread the CA for each connection.
func startedBefore(pods []*corev1.Pod, at time.Time) (names []string) {
	older := func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil && c.State.Running.StartedAt.Time.Before(at.Truncate(time.Second))
	}
	for _, pod := range pods {
		if pod.Namespace != ingressconfig.Namespace && slices.ContainsFunc(pod.Spec.Volumes, hasToken) &&
			slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), older) {
			names = append(names, pod.Namespace+"/"+pod.Name)
		}
	}
	return names
}

func hasToken(v corev1.Volume) bool {
	return v.Projected != nil && slices.ContainsFunc(v.Projected.Sources, func(p corev1.VolumeProjection) bool { return p.ServiceAccountToken != nil })
}
