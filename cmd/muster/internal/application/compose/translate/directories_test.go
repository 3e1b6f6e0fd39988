package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestLocalDirectories(t *testing.T) {
	enterProject(t)
	uploads := translate.Options{Mounts: translate.MountOptions{Uploads: true}}
	inPlace := translate.Options{Node: "n1", Mounts: translate.MountOptions{InPlace: true}}
	for _, c := range []struct {
		options        translate.Options
		settings, want string
	}{
		{uploads, `volumes: ["./large:/a:ro"]`, "Deployment muster.internal/shop/files/bind-large\nPersistent !shop"},
		{uploads, `volumes: ["./large/file:/a:ro"], deploy: {mode: global}`, "DaemonSet subPath:content"},
		{uploads, `volumes: ["./large:/a"]`, "warnings muster volume export bind-large"},
		{uploads, `volumes: ["./absent:/a:ro"]`, "warnings so /a is empty"},
		{uploads, `volumes: ["./html:/a:ro", "./html/css:/b"]`, "warnings also mount ./html/css at /a/css"},
		{uploads, `volumes: ["./html:/a:ro", "./html/css:/a/css"]`, "warnings !also mount"},
		{inPlace, `volumes: ["./html:/a", "./nginx.conf:/b:ro"]`, `
			Deployment shop/html,type:Directory
			Deployment shop/nginx.conf,type:File
			Deployment values:[n1]
			Deployment type:Recreate`},
		{inPlace, `volumes: ["./html:/a:ro"], deploy: {mode: global}`, "DaemonSet secretName"},
		{inPlace, `volumes: ["./html:/a"], deploy: {placement: {constraints: [node.hostname==n2]}}`, "error other nodes"},
	} {
		compose := "services: {web: {image: app, " + c.settings + "}}"
		run(t, compose, c.options).expect(t, compose, c.want)
	}
}
