package compose_test

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
)

func TestDownKeepsTheVolumesThatDockerKeeps(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `
services:
  db: {image: runs, volumes: ["./missing:/a", "/anonymous", "%s:/b", "media:/c"]}
  tool: {image: runs, volumes: ["tools:/a"], profiles: [%s]}
  updater: {image: runs, volumes: ["/var/run/docker.sock:/a"]}
volumes: {%[1]s: , tools: , media: {external: %[3]v}}`
		skip := options{Skip: []string{"updater"}}
		c.must(c.up(fmt.Sprintf(file, "old", "", false), skip))
		c.must(c.up(fmt.Sprintf(file, "new", "", false), skip))
		if out := c.output.String(); strings.Count(out, "no enabled service mounts") != 1 || !strings.Contains(out, "mounts volume old") {
			c.Error(out)
		}
		c.down(nil, compose.DownOptions{})
		c.down(c.load(fmt.Sprintf(file, "new", "debug", true)), compose.DownOptions{Volumes: true, RemoveOrphans: true})
		kept := names[*corev1.PersistentVolumeClaim](c)
		if len(kept) == 0 || !strings.HasPrefix(kept[0], "bind-missing-") {
			c.Fatalf("PVCs: %q, want that of the bind mount", kept)
		}
		c.equal(kept[1:], "media old tools")
	})
}

func TestDownKeepsAVolumeWithTheKeepAnnotation(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(`{services: {db: {image: runs, volumes: ["data:/a", "cache:/b"]}}, volumes: {data: , cache: }}`, options{}))
		disablePruning[*corev1.PersistentVolumeClaim]("data")(c)
		c.down(nil, compose.DownOptions{Volumes: true})
		c.equal(names[*corev1.PersistentVolumeClaim](c), "data")
	})
}

func TestRenamedServiceDoesNotRunTwice(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {%s: {image: '%s', volumes: ['data:/data']}}\nvolumes: {data: }"
		c.must(c.up(fmt.Sprintf(file, "db", "runs:1"), options{}))
		c.fails(c.up(fmt.Sprintf(file, "store", "runs:2"), options{}), "on the same volume as service db")
		c.must(c.up(fmt.Sprintf(file, "store", "runs:2"), options{RemoveOrphans: true}))
		c.expect("+db -db +store")
	})
}

func TestSimilarProjectNames(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: runs}}"
		c.must(c.up(file, options{}))
		twin := c.client()
		twin.Project = "shop_"
		c.fails(errorOf(twin.Up(c.Context(), *c.load(file), options{})), "has the project shop,")
		c.fails(twin.Down(c.Context(), nil, compose.DownOptions{Confirm: func(compose.DownPlan) error { return nil }}), "has the project shop,")
		c.equal(names[*appsv1.Deployment](c), "db")
	})
}
