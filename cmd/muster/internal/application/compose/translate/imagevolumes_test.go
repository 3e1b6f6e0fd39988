package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestImageVolumes(t *testing.T) {
	enterProject(t)
	const own, none = "PersistentVolumeClaim/db-data- anonymous\nDeployment/db mountPath:/srv/data,name:db-data-", "volumes !Claim:db-data-"
	for services, want := range map[string]string{
		"db: {image: app}": own + "\nDeployment/db fillVolumes:[/srv/data]\nDeployment/db type:Recreate",
		"db: {image: app, volumes: ['data:/srv/data']}":                         none,
		"db: {image: app, volumes: ['data:/srv']}":                              none,
		"db: {image: app, volumes: ['./html:/srv']}":                            none,
		"db: {image: app, tmpfs: [/srv/data]}":                                  none,
		"db: {image: app, volumes: ['data:/srv:ro']}":                           own,
		"db: {image: app, volumes: ['data:/sr']}":                               own,
		"db: {image: app, volumes: ['data:/srv/data/logs']}":                    own,
		"db: {image: app, tmpfs: [/srv]}":                                       own,
		"db: {image: postgres}":                                                 "warnings !no volume",
		"db: {image: app, scale: 2}":                                            none + "\nwarnings each replica keeps the image's VOLUME /srv/data",
		"db: {image: app, scale: 2, volumes: ['data:/srv']}":                    none + "\nwarnings the replicas share the image's VOLUME /srv/data",
		"db: {image: app, deploy: {mode: global}}":                              none + "\nDaemonSet managed-by:muster-compose",
		"db: {image: app}, a: {image: tool, volumes_from: [db]}":                own + "\nDeployment/a claimName:db-data-",
		"db: &s {image: app, volumes: ['data:/srv']}, a: *s":                    none + "\nDeployment/a mountPath:/srv/data,name:a-data-",
		"db: {image: app, pre_start: [{image: tool, command: x}], tmpfs: [/x]}": own,
	} {
		compose := "volumes: {data: {}}\nservices: {" + services + "}"
		options := translate.Options{ReadsImages: true, ImageVolumes: []translate.ImageVolumes{
			{Service: "db", Paths: []string{"/", "/srv/data"}}, {Service: "a", Paths: []string{"/srv/data"}},
		}}
		run(t, compose, options).expect(t, compose, want)
	}
}
