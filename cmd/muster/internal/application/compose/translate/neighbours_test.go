package translate_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestSettingsStayWithTheirService(t *testing.T) {
	enterProject(t)
	const private = "Deployment privatePID:true,privateIPC:true},b:" // These are the last options of a.
	for _, c := range []struct{ a, b, want string }{
		{"", "init: true", private + "\nDeployment Variables:true,privateIPC:true}}\nwarnings !processes\nwarnings recreates all"},
		{"", "pid: host, ipc: host", private + "\nDeployment Variables:true}}"},
		{"ipc: host", "shm_size: 1g", "Deployment /dev/shm:size=1073741824"},
		{"", `pid: "service:a", ipc: "service:a"`, "Deployment !private"},
		{"init: true", "init: true", "warnings see each other's processes"},
		{"init: true", "pid: host", private + "\nwarnings init has no effect"},
		{"stop_grace_period: 1s", "stop_grace_period: 1m", "Deployment stopTimeoutSeconds:1,\nDeployment stopTimeoutSeconds:60,"},
		{"restart: always", `restart: "no"`, "Deployment a:{healthcheck:{},restart:{},\nDeployment b:{healthcheck:{},restart:{limit:0}"},
		{"", "runtime: kata", "warnings also has the runtime kata"},
	} {
		compose := fmt.Sprintf(`services: {a: {image: app, %s}, b: {image: app, network_mode: "service:a", %s}}`, c.a, c.b)
		run(t, compose, translate.Options{}).expect(t, compose, c.want)
	}
}
