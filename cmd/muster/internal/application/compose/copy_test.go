package compose_test

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
)

func TestCopyReachesTheVolumesOfAStoppedService(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(`services: {db: {image: app, volumes: [/data]}}`, compose.UpOptions{}))
		claim := names[*corev1.PersistentVolumeClaim](c)[0]
		c.must(c.client().Stop(c.Context(), compose.Selection{}))
		transfer := func(containers []podexec.Container) error {
			c.equal(names[*corev1.Pod](c), containers[0].Pod)
			spec := list[*corev1.Pod](c.Context(), c)[0].Spec
			c.equal([]string{spec.Containers[0].Command[0], spec.Volumes[0].PersistentVolumeClaim.ClaimName}, "/dev/muster-idle "+claim)
			return errors.New("the transfer's result")
		}
		for path, want := range map[string]string{"/data/dump": "the transfer's result", "/data/../etc": "not in a writable volume"} {
			c.fails(c.client().Copy(c.Context(), compose.CopyTarget{Service: "db", Path: path}, transfer), want)
			c.equal(names[*corev1.Pod](c), "")
		}
	})
}
