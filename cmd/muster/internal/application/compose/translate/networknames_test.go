package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

const onSharedNetwork = `
networks: {edge: {external: true}}
services:
  web:
    image: app
    ports: ["8080:80"]
    networks: {default: {aliases: [inner]}, edge: {aliases: [outer]}}`

func TestNamesOnNetworks(t *testing.T) {
	enterProject(t)
	compose := onSharedNetwork + "\n    external_links: [blog-db-1:db, cache]"
	run(t, compose, translate.Options{}).expect(t, compose, `
		Service/web shared:true,names:[web,shop-web-1,outer]
		Service/web names:[web,shop-web-1,inner],links:{db:blog-db-1}
		warnings !network`)
	checkWeb(t, map[string]string{
		`external_links: [db]`:      "warnings without a shared network\nService !shared",
		`external_links: ["a:b c"]`: "error external_links",
		`network_mode: edge`:        "Service shared:true,names:[web,shop-web-1]",
	})
}

func TestPublishedPorts(t *testing.T) {
	enterProject(t)
	run(t, onSharedNetwork, translate.Options{}).expect(t, onSharedNetwork, "Service/web-published io/published:true\nDeployment mismatchLabelKeys")
}

func TestOneOffIsAMemberWithoutNames(t *testing.T) {
	enterProject(t)
	oneOff := &translate.OneOff{Name: "web-run"}
	oneOff.Config.Name = "web"
	oneOff.Config.Image = "app"
	oneOff.Config.NetworkMode = "edge"
	run(t, onSharedNetwork, translate.Options{OneOff: oneOff}).expect(t, onSharedNetwork, `
		Service/web-run shared:true
		Service !names:
		Service !dns-aliases`)
}
