package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestWritableFile(t *testing.T) {
	const mount = `volumes: ["./nginx.conf:/etc/nginx.conf"]`
	checkWeb(t, map[string]string{
		mount: `
			Deployment seededFiles:{/etc/nginx.conf:seed-
			Deployment !readOnly
			Deployment maxSurge:1
			Persistent mount:file
			warnings with :ro, the service can move between nodes`,
		mount + `, user: "70:71"`:          "Secret owner:{UID:70,GID:71}",
		mount + `, scale: 2`:               "Deployment emptyDir\nPersistent !shop\nwarnings separate copy",
		mount + `, deploy: {mode: global}`: "DaemonSet emptyDir\nPersistent !shop",
	})
}

func TestFileThatAnotherServiceWrites(t *testing.T) {
	enterProject(t)
	for mounts, want := range map[[2]string]string{
		{"./nginx.conf:/a", "./nginx.conf:/b:ro"}:    "warnings b gets a separate copy of ./nginx.conf, without the changes of a",
		{"./nginx.conf:/a:ro", "./nginx.conf:/b:ro"}: "warnings !separate",
		{".:/a", "./nginx.conf:/b:ro"}:               "warnings !separate",
	} {
		compose := "services: {a: {image: app, volumes: ['" + mounts[0] + "']}, b: {image: app, volumes: ['" + mounts[1] + "']}}"
		run(t, compose, translate.Options{}).expect(t, compose, want)
	}
}
