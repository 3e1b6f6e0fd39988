package compose_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestDeployedProjectKeepsItsSourceAddresses(t *testing.T) {
	simulate(t, func(c *cluster) {
		connectsFromClusterIP := func(want bool) {
			c.Helper()
			service := list[*corev1.Service](c.Context(), c)[0]
			if got := dockercompat.Enabled(service.Annotations, dockercompat.SourceAddress); got != want {
				c.Errorf("Service %s has the annotations %v", service.Name, service.Annotations)
			}
		}
		c.deployUnnumbered(broker(1))
		c.must(c.up(broker(2), options{}))
		connectsFromClusterIP(false)
		c.must(c.up(broker(2), options{ForceRecreate: true}))
		connectsFromClusterIP(true)
		c.must(c.up(broker(3), options{}))
		connectsFromClusterIP(true)
	})
}
