package translate_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

// withCompress returns a project whose HTTPS router has the middleware m, and whose HTTP router has none.
func withCompress(options string) string {
	labels := `'traefik.http.routers.a.rule=Host("a.example")', traefik.http.routers.a.middlewares=m, traefik.http.routers.a.tls=true, ` +
		`'traefik.http.routers.b.rule=Host("a.example")'`
	for option := range strings.FieldsSeq(options) {
		labels += ", 'traefik.http.middlewares.m.compress" + option + "'"
	}
	return "services: {web: {image: app, expose: [80], labels: [" + labels + "]}}"
}

func TestTraefikCompress(t *testing.T) {
	enterProject(t)
	const compresses = "Ingress compression:true\nIngress ssl-redirect:false\n"
	for options, want := range map[string]string{
		"=true":                      compresses + "warnings !compress",
		"=false":                     "Ingress !compression",
		".minResponseBodyBytes=1024": compresses + "warnings !compress",
		".excludedContentTypes=text/event-stream,image/png":  compresses + "warnings !compress",
		".excludedContentTypes=text/html .encodings=br,gzip": compresses + "warnings no effect: encodings, excludedcontenttypes",
	} {
		run(t, withCompress(options), translate.Options{}).expect(t, options, want)
	}
}

func TestTraefikCompressRestartsNoPod(t *testing.T) {
	enterProject(t)
	with := run(t, withCompress("=true"), translate.Options{})["Deployment/web"]
	without := run(t, withCompress("=false"), translate.Options{})["Deployment/web"]
	if with == "" || with != without {
		t.Errorf("with compression:\n%s\nwithout:\n%s", with, without)
	}
}
