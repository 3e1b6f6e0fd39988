package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestTmpfs(t *testing.T) {
	checkWeb(t, map[string]string{
		`tmpfs: [/run/, "/tmp:exec,uid=33,size=10%"]`: "Deployment tmpfs:{/run:,/tmp:exec,uid=33,size=10%}\nDeployment !emptyDir\nwarnings !tmpfs",
		`tmpfs: ["/run:rshared,size=1.5kb"]`:          "Deployment tmpfs:{/run:size=1536}\nwarnings option rshared has no effect",
		`shm_size: 1k`:                                "Deployment tmpfs:{/dev/shm:size=1024}",
		`shm_size: 1k, tmpfs: ["/dev/shm:exec"]`:      "Deployment tmpfs:{/dev/shm:exec}",
		`tmpfs: [run]`:                                "error cannot mount at run",
		`volumes: ["./html:/a:ro"], tmpfs: [/a/tmp]`:  "Deployment !subPath",

		`volumes: [{type: tmpfs, target: /a, read_only: true, tmpfs: {size: 1k, mode: 0o700}}]`: "Deployment tmpfs:{/a:size=1024,mode=700,ro}",
	})
	compose := `{volumes: {mem: {driver_opts: {type: tmpfs, device: tmpfs, o: "size=1m,uid=5"}}}, services: {web: {image: app, volumes: ["mem:/m"]}}}`
	run(t, compose, translate.Options{}).expect(t, compose, "Deployment tmpfs:{/m:exec,suid,dev,mode=1777,size=1m,uid=5}")
}
