package translate_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestPrefixAvoidsEveryObjectOfAnotherProject(t *testing.T) {
	const compose = `
services:
  web: {image: app, ports: ["8080:80", "31000:81"], volumes: [data:/data, ./html:/html, /cache], environment: {A: b}}
  agent: {image: app, deploy: {mode: global}}
  task: {image: app, restart: "no"}
volumes: {data: {}}`
	enterProject(t)
	options := translate.Options{Domains: []string{"web:80=example.com"}, Secrets: &translate.KnownSecrets{}}
	foreign := map[translate.Ref]bool{}
	for key := range run(t, "name: other"+compose, options) {
		if kind, name, isObject := strings.Cut(key, "/"); isObject {
			foreign[translate.Ref{Kind: kind, Name: name}] = true
		}
	}
	options.Names = translate.Names{Project: "shop", Foreign: foreign}
	objects := run(t, compose, options)
	for ref := range foreign {
		if objects[ref.Kind+"/"+ref.Name] != "" {
			t.Errorf("both projects have %v", ref)
		}
	}
	objects.expect(t, compose, `
		Ingress/shop--web service:{name:shop--web,
		Service/shop--web dns-aliases:web,
		Deployment/shop--web claimName:shop--data
		Deployment/shop--web claimName:shop--bind-html
		Deployment/shop--web claimName:shop--web-cache`)
}
