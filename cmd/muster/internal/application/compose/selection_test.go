package compose_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
)

func TestSelection(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := c.load(`
services:
  db: {image: runs}
  api: {image: runs, depends_on: {db: {condition: service_started, restart: true}}}
  web: {image: runs, depends_on: {api: {condition: service_started}, mail: {condition: service_started, required: false}}}
  mail: {image: runs, profiles: [debug]}
  shell: {image: runs, profiles: [debug], depends_on: [mail, db]}`)
		for _, test := range []struct {
			named string
			with  compose.Relation
			want  string
		}{
			{"", compose.Dependencies, "api db web"},
			{"web web", compose.Alone, "web"},
			{"web", compose.Dependencies, "api db web"},
			{"shell", compose.Alone, "shell"},
			{"shell", compose.Dependencies, "db mail shell"},
			{"db", compose.RestartingDependents, "api db"},
		} {
			got, err := compose.Selection{File: file, Services: strings.Fields(test.named), With: test.with}.Names()
			c.must(err)
			c.equal(got, test.want)
		}
		_, err := compose.Selection{File: file, Services: []string{"wbe"}}.Names()
		c.fails(err, "no such service: wbe", "api, db, mail, shell, web")
	})
}
