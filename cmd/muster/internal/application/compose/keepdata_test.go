package compose_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
)

func TestRemovalKeepsTheVolumesOfNeighbours(t *testing.T) {
	const file = `
services:
  db: {image: runs, volumes: [/db]}
  side: {image: runs, network_mode: 'service:db', volumes: [/cache]}
`
	for _, command := range []string{"rm", "down"} {
		for removed, kept := range map[string]int{"side": 0, "db": 1} {
			simulate(t, func(c *cluster) {
				c.must(c.up(file, options{}))
				c.must(c.client().Stop(c.Context(), compose.Selection{}))
				claims := names[*corev1.PersistentVolumeClaim](c)
				if command == "rm" {
					confirm := func(compose.DownPlan) error { return nil }
					c.must(c.client().Remove(c.Context(), compose.RemoveOptions{Selection: selecting(removed), Volumes: true, Confirm: confirm}))
				} else {
					c.down(nil, compose.DownOptions{Services: []string{removed}, Volumes: true})
				}
				c.equal(names[*corev1.PersistentVolumeClaim](c), claims[kept])
			})
		}
	}
}

func TestOneOffOfARenamedServiceIsNoSecondWriter(t *testing.T) {
	simulate(t, func(c *cluster) {
		const rest = ": {image: runs, volumes: ['data:/data']}}\nvolumes: {data: }"
		c.must(c.up("services: {db"+rest, options{}))
		c.fails(c.runOnce("services: {store"+rest, "store", compose.RunOptions{}), "on the same volume as service db")
	})
}
