package compose_test

import (
	"cmp"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/sdk"
)

func inShop(projects ...string) (locations []compose.Location) {
	for _, project := range projects {
		locations = append(locations, compose.Location{Namespace: namespace, Project: project})
	}
	return locations
}

// deployTarget deploys a source's project, and returns the former projects for which it is rejected.
func (c *cluster) deployTarget(to compose.Location, text string, neighbours compose.Neighbours, dryRun bool) (former []string) {
	c.Helper()
	s := c.stack(to.Project)
	client := s.client()
	client.Namespace = to.Namespace
	source := &compose.Source{Request: commitRequest("shop", 1), Neighbours: &neighbours}
	_, err := client.Up(c.Context(), *s.load(text), compose.UpOptions{Wait: true, DryRun: dryRun, Source: source})
	moved, ok := errors.AsType[*compose.MovedError](err)
	if !ok {
		c.must(err)
		return nil
	}
	for _, location := range moved.Former {
		former = append(former, location.Namespace+"/"+location.Project)
	}
	return former
}

func TestRemovedSourceLeavesAFormerProject(t *testing.T) {
	simulate(t, func(c *cluster) {
		deploy := func(name string, others ...string) []string {
			return c.deployTarget(inShop(name)[0], database, compose.Neighbours{Deployed: inShop(others...)}, false)
		}
		c.equal(deploy("old"), "")
		c.equal(deploy("new"), "shop/old")
		c.equal(c.mountedClaims(), "db:data")
		c.equal(deploy("my_sibling", "old"), "")
		c.equal(deploy("new"), "shop/my_sibling shop/old")
		c.equal(deploy("old"), "")
		c.stack("old").down(database, false)
		c.equal(deploy("new", "my-sibling"), "")
	})
}

func TestMovedProjectIsRejectedInAnyNamespace(t *testing.T) {
	const rejected = "shop/old"
	mounting := func(volume string) string { return "services: {db: {image: runs, volumes: ['" + volume + "']}}" }
	for name, test := range map[string]struct{ former, next, want string }{
		"named volume":     {former: database, want: rejected},
		"anonymous volume": {former: mounting("/data"), want: rejected},
		"image's volume":   {former: "services: {db: {image: database}}", want: rejected},
		"host path":        {former: mounting("/srv/db:/data"), want: rejected},
		"directory":        {former: mounting("./a/path/that/is/too/long/for/the/name/of/a/pvc/with/a/prefix:/data"), want: rejected},
		"edited":           {database, "services: {db: {image: 'runs:2', volumes: [data:/db]}, web: {image: serves}}\nvolumes: {data: {}}", rejected},
		"Docker's name":    {database, mounting("data:/data") + "\nvolumes: {data: {name: old_data}}", rejected},
		"other image":      {database, "services: {db: {image: serves, volumes: [data:/data]}}\nvolumes: {data: {}}", ""},
		"read-only":        {former: mounting("/srv/db:/data:ro")},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				_, _ = sdk.Create(c.Context(), c.api, &corev1.Node{Name: "n1"}) // A host path needs its node.
				c.equal(c.deployTarget(inShop("old")[0], test.former, compose.Neighbours{}, false), "")
				for _, to := range []string{namespace, "new"} {
					next := compose.Location{Namespace: to, Project: "new"}
					got := c.deployTarget(next, cmp.Or(test.next, test.former), compose.Neighbours{Vanished: inShop("old")}, true)
					c.equal(got, test.want)
				}
			})
		})
	}
}
