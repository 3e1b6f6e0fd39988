package pod_test

import (
	"context"
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
)

func (c *cluster) TrustBundles(ctx context.Context, which sdk.ListOptions) (*certificatesv1.ClusterTrustBundleList, error) {
	if err := c.respond(ctx); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	list := &certificatesv1.ClusterTrustBundleList{}
	if text, ok := c.bundles[which.FieldSelector+" "+which.LabelSelector]; ok {
		list.Items = append(list.Items, certificatesv1.ClusterTrustBundle{Spec: certificatesv1.ClusterTrustBundleSpec{TrustBundle: text}})
	}
	return list, nil
}

func (c *cluster) RequestCertificate(context.Context, *corev1.Pod, *corev1.PodCertificateProjection, []byte) (*certificatesv1.PodCertificateRequest, error) {
	return nil, apierrors.NewServiceUnavailable("no certificates here")
}

func (c *cluster) CertificateRequest(context.Context, *corev1.Pod, string) (*certificatesv1.PodCertificateRequest, error) {
	return nil, apierrors.NewServiceUnavailable("no certificates here")
}

func (c *cluster) trust(selector, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bundles = map[string]string{selector: text}
}

func TestPodWaitsForItsTrustBundle(t *testing.T) {
	const one, other = "-----BEGIN CERTIFICATE-----\nMQ==\n-----END CERTIFICATE-----\n", "-----BEGIN CERTIFICATE-----\nMg==\n-----END CERTIFICATE-----\n"
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "ca", Projected: &corev1.ProjectedVolumeSource{
				Sources: []corev1.VolumeProjection{{ClusterTrustBundle: &corev1.ClusterTrustBundleProjection{Name: new("roots"), Path: "ca.pem"}}},
			}}}
			p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "ca", MountPath: "/ca"}}
		}))
		if r.cluster.countEvents(`FailedMount: MountVolume.SetUp failed for volume "ca" : clustertrustbundle "roots" not found`) == 0 {
			t.Errorf("events %q", r.cluster.events)
		}
		r.cluster.trust("metadata.name=roots ", one)
		r.after(10 * time.Second)
		if c := r.main("web"); c.State.Running == nil || r.file("pods/uid-web/volumes/ca/ca.pem") != one {
			t.Errorf("container %+v", c)
		}
		r.cluster.trust("metadata.name=roots ", other)
		r.after(2 * time.Minute)
		if got := r.file("pods/uid-web/volumes/ca/ca.pem"); got != other {
			t.Errorf("a running pod has %s", got)
		}
	})
}
