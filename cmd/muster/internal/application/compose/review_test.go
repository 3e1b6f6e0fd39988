package compose_test

import (
	"fmt"
	"regexp"
	"testing"
)

const reviewed = `
services:
  web: {image: %s, environment: {API_KEY: %s, MODE: fast}, configs: [site]}
  db: {image: runs, environment: {NAME: shop}}
configs: {site: {content: %s}}`

func TestReviewNamesImagesVariablesAndFiles(t *testing.T) {
	hashedSecret := regexp.MustCompile(`secret/|web-(env|site)-\w`)
	simulate(t, func(c *cluster) {
		c.must(c.up(fmt.Sprintf(reviewed, "runs", "first-key", "one"), options{}))
		for want, file := range map[string]string{
			"variables API_KEY\n":    fmt.Sprintf(reviewed, "runs", "other-key", "one"),
			"image runs → healthy\n": fmt.Sprintf(reviewed, "healthy", "first-key", "one"),
			"files /site\n":          fmt.Sprintf(reviewed, "runs", "first-key", "two"),
		} {
			c.must(c.up(file, options{DryRun: true}))
			c.says("Would update service web (deployment/web): "+want, true)
			c.says("service db", false)
			c.says("-key", false)
			if hashedSecret.MatchString(c.output.String()) {
				c.Errorf("the review names a hashed Secret:\n%s", &c.output)
			}
		}
	})
}

func TestReviewNamesTheTagsThatOnlyANodeCanResolve(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {web: {image: runs}}"
		c.must(c.up(file, options{}))
		for _, pull := range []bool{true, false} {
			client := c.client()
			client.Local = nil
			c.must(errorOf(client.Up(c.Context(), *c.load(file), options{DryRun: true, Pull: pull})))
			c.says("Would update service web if the tag runs has a new image", pull)
		}
	})
}
