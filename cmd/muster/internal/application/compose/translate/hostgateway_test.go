package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestHostGatewayWithoutTheNodesAddress(t *testing.T) {
	enterProject(t)
	const compose = "services: {web: {image: app, extra_hosts: {h: host-gateway}}}"
	run(t, compose, translate.Options{Node: "a"}).expect(t, compose, "warnings the objects lack h\nDeployment !hostAliases")
	run(t, compose, translate.Options{Node: "a", ReadsImages: true}).expect(t, compose, "error address of node a")
}
