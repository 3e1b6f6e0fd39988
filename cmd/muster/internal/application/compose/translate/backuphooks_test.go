package translate_test

import "testing"

func TestBackupHooks(t *testing.T) {
	const data = "volumes: [data:/data], x-muster: "
	checkWeb(t, map[string]string{
		data + `{pre_backup: "dump -U $$USER"}`: "Deployment pre.hook.backup.velero.io/command:[/bin/sh,-c,dump -U $USER]\n" +
			"Deployment pre.hook.backup.velero.io/container:web\nDeployment velero.io/timeout:10m\nDeployment !post.hook",
		data + `{post_backup: [rm, dump], backup_timeout: 1h}`: "Deployment post.hook.backup.velero.io/command:[rm,dump]\nDeployment /timeout:1h",

		data + `{pre_backup: {command: dump}}`:          "error must be a shell command",
		data + `{pre_backup: [sleep, 1]}`:               "error must be a shell command",
		data + `{pre_backup: a, backup_timeout: 30}`:    "error write a duration",
		data + `{pre_backup: "dump -p ${DB_PASSWORD}"}`: "error has a secret",
		data + `{pre_backup: [dump, "${DB_PASSWORD}"]}`: "error has a secret",
		data + `{before_backup: dump}`:                  "error unknown key",
		`x-muster: {pre_backup: dump}`:                  "warnings the service has none",

		data + `{pre_backup: a}, annotations: {pre.hook.backup.velero.io/command: b}`: "error can have only one",
	})
}
