package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestScheduledJobs(t *testing.T) {
	enterProject(t)
	const daily = `triggers: {schedule: ["0 3 * * *"]}, `
	schedule := func(options string) string { return `triggers: {schedule: [{cron: "@daily", ` + options + `}]}` }
	for settings, want := range map[string]string{
		daily + `env_file: .env, volumes: ["data:/data"], depends_on: [db]`: `
			CronJob/backup schedule:0 3 * * *
			CronJob concurrencyPolicy:Forbid
			CronJob restartPolicy:Never
			CronJob claimName:data
			CronJob jobTemplate:{metadata:{labels:{app.kubernetes.io/name:backup}}
			Secret/backup DB_PASSWORD
			services backup[{db
			Job !app`,
		daily + `profiles: [night]`:                        "services !backup",
		daily + `cpuset: "1"`:                              "error job backup: cpuset is not supported",
		daily + `network_mode: "service:db"`:               "error job backup: a job runs in a separate pod",
		daily + `depends_on: [seed]`:                       "error cannot be ordered",
		`triggers: {manual: true}`:                         "services !backup",
		`triggers: {schedule: ["0 0 3 * * *"]}`:            "error write five fields",
		`triggers: {schedule: ["@daily", "@weekly"]}`:      "CronJob/backup-2 @weekly\nwarnings can overlap",
		schedule("timezone: Europe/Paris"):                 "CronJob timeZone:Europe/Paris\nCronJob !startingDeadline",
		schedule("missed_fires: skip"):                     "CronJob startingDeadlineSeconds:30",
		schedule("concurrency: forbid"):                    "warnings missed_fires: skip",
		schedule("concurrency: queue, missed_fires: skip"): "error cannot both",
	} {
		compose := `
volumes: {data: {}}
services: {db: {image: db}}
jobs:
  seed: {image: app, triggers: {manual: true}}
  backup: {image: app, ` + settings + "}"
		run(t, compose, translate.Options{}).expect(t, compose, want)
	}
}
