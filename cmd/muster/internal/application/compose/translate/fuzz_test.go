package translate_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/testing/fuzztest"
)

const (
	fuzzedService = `services:
  web:
    image: web:${TAG:-1}
    ports: ["8080:80", "53:53/udp"]
    volumes: [data:/data, ./other.yaml:/etc/other:ro]
    env_file: .env
    healthcheck: {test: [CMD, "true"], interval: 5s}
    deploy: {replicas: 1, resources: {limits: {cpus: "0.5", memory: 64M}}}
volumes: {data: {}}
`
	fuzzedLabels = `services:
  web:
    image: web
    expose: [80]
    labels:
      - traefik.http.routers.web.rule=Host("a.example") && PathPrefix("/a")
      - traefik.http.routers.web.middlewares=strip
      - traefik.http.middlewares.strip.stripprefix.prefixes=/a
`
)

// FuzzLoad loads and translates the files of a repository. Neither the result nor an error may reveal a file outside.
func FuzzLoad(f *testing.F) {
	f.Add(fuzzedService, "", "TAG=2\nA='b'\n")
	f.Add(fuzzedLabels, "", "")
	f.Add("include: [other.yaml]\nservices: {a: {extends: {file: other.yaml, service: b}}}", "x-b: &b {image: b}\nservices: {b: {<<: *b}}", "")
	f.Add("services: {a: {image: a, secrets: [s]}}\nsecrets: {s: {file: "+fuzztest.Neighbor+"}}", "", "")
	f.Add("services: {a: {image: a, env_file: "+fuzztest.Neighbor+"}}", "", "")
	f.Add("services: {a: {image: a, ports: [$PORT]}}", "", "PORT=\xff")
	f.Add("services: {a: {image: a, volumes: [\"$NAME:/a\"]}}", "", "NAME=a\xff")
	f.Fuzz(func(t *testing.T, compose, other, dotEnv string) {
		dir := fuzztest.Destination(t)
		for name, text := range map[string]string{"compose.yaml": compose, "other.yaml": other, ".env": dotEnv} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		check := func(path string) error {
			if !strings.HasPrefix(path+"/", dir+"/") {
				return errors.New("the path is outside the repository")
			}
			return nil
		}
		var plan *translate.Plan
		loaded, err := project.Load(t.Context(), project.Options{Directory: dir, Repository: &project.Repository{Check: check, Name: "shop"}})
		if err == nil {
			plan, err = translate.Translate(loaded, translate.Options{Node: "node", NodeIP: "192.0.2.1", ReadsImages: true})
		}
		encoded, encodeErr := json.Marshal(plan)
		if encodeErr != nil {
			t.Errorf("the plan cannot be sent: %v", encodeErr)
		}
		if err != nil && err.Error() == "" {
			t.Error("the error has no message")
		}
		if revealsNeighbor(fmt.Sprint(err) + string(encoded)) {
			t.Errorf("a file outside the repository is in the plan %s or the error %v", encoded, err)
		}
	})
}

// revealsNeighbor also finds the file as a value of a Secret.
func revealsNeighbor(text string) bool {
	secret, _ := json.Marshal([]byte(fuzztest.NeighborText))
	return strings.Contains(text, fuzztest.NeighborText) || strings.Contains(text, string(secret))
}
