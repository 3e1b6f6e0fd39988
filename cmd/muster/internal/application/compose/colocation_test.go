package compose_test

import "testing"

func TestServiceOnASharedVolumeRestartsNoOther(t *testing.T) {
	simulate(t, func(c *cluster) {
		const two = `
volumes: {data: {}, work: {}}
services:
  a: {image: runs, volumes: [data:/data, work:/work]}
  b: {image: runs, volumes: [work:/work]}
`
		c.must(c.up(two, options{}))
		c.takeEvents()
		c.must(c.up(two+"  d: {image: runs, volumes: [data:/data]}", options{}))
		c.expect("+d")
		c.must(c.up(two, options{RemoveOrphans: true}))
		c.expect("-d")
	})
}
