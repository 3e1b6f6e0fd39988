package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func withSocket(image string) string {
	return `services: {ui: {image: "` + image + `", volumes: ["/var/run/docker.sock:/tmp/api:ro", "/data"]}}`
}

func TestDockerSocketNamesAReplacement(t *testing.T) {
	enterProject(t)
	for image, want := range map[string]string{
		"portainer/agent:2":        "muster dashboard",
		"ghcr.io/amir20/dozzle:v8": "muster logs",
		"containrrr/watchtower":    "--pull always",
		"traefik:v3":               "built-in ingress",
		"app":                      "!because",
	} {
		run(t, withSocket(image), translate.Options{}).expect(t, image, "error --skip ui:/var/run/docker.sock\nerror "+want)
	}
}

func TestSkipOmitsOnlyTheDockerSocket(t *testing.T) {
	enterProject(t)
	const omitted = "Deployment mountPath:/data\nDeployment !/tmp/api"
	for entry, want := range map[string]string{
		"ui:/var/run/docker.sock": omitted,
		"ui:/tmp/api":             omitted,
		"ui:/data":                "error does not mount Docker's socket",
		"other:/tmp/api":          "error no such service",
	} {
		run(t, withSocket("app"), translate.Options{Skip: []string{entry}}).expect(t, entry, want)
	}
}
