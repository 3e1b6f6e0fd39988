package project_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

func TestJobsAreEnabledByScheduleOrName(t *testing.T) {
	const compose = `
name: shop
services: {db: {image: db}}
jobs:
  backup: {image: app, triggers: {schedule: ["@daily"]}}
  migrate: {image: app, triggers: {manual: true}}
  seed: {image: app, triggers: {manual: true}, depends_on: [migrate], profiles: [tools]}`
	for named, want := range map[string]string{"": "backup db", "seed": "backup db migrate seed"} {
		options := project.Options{Files: []string{"-"}, Stdin: strings.NewReader(compose), Services: strings.Fields(named)}
		p, err := project.Load(t.Context(), options)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(p.ServiceNames(), " "); got != want {
			t.Errorf("with %q, the services are %s, want %s", named, got, want)
		}
	}
}
