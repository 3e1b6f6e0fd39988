package compose_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles/filestest"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

const withWritableFile = `services: {web: {image: runs, restart: always, volumes: ["./app.conf:/app.conf"]}}`

// choosing returns a client for which the directory "container" has the containers' files.
func (c *cluster) choosing(choice conflict.Choice) *compose.Client {
	client := c.client()
	client.Local.Conflicts.Choice = choice
	client.OpenFiles = func(podexec.Container) containerfiles.Files {
		return filestest.Directory(c, filepath.Join(c.dir, "container"))
	}
	return client
}

// seeds compares the source of the service's writable file, and whether the service's changes take precedence.
func (c *cluster) seeds(want string) {
	c.Helper()
	template := c.service("web").Spec.Template
	source := dockercompat.SeededFiles(template.Annotations, &template.Spec)[0].Source
	secret, err := sdk.Get[*corev1.Secret](c.Context(), c.api, namespace, source.Secret.SecretName)
	c.must(err)
	index, err := dockercompat.IndexOf(secret)
	c.must(err)
	c.equal([]string{string(secret.Data["0"]), fmt.Sprint(index.KeepChanged)}, want)
}

func TestConflictOfAWritableFile(t *testing.T) {
	for name, deliver := range map[string]func(*cluster, *compose.Client) error{
		"up": func(c *cluster, client *compose.Client) error {
			return errorOf(client.Up(c.Context(), *c.load(withWritableFile), options{Wait: true}))
		},
		"kill": func(c *cluster, client *compose.Client) error {
			return client.Kill(c.Context(), compose.Selection{File: c.load(withWritableFile)}, "SIGHUP")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.files("app.conf=1 container/app.conf=1")
				c.must(c.up(withWritableFile, options{}))
				c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
				c.files("app.conf=2")
				c.must(deliver(c, c.choosing(conflict.Undecided)))
				c.seeds("2 false")

				c.files("container/app.conf=written")
				c.must(deliver(c, c.choosing(conflict.Undecided)))
				c.files("app.conf=3")
				c.fails(deliver(c, c.choosing(conflict.Undecided)), "nothing was changed", "./app.conf in service web")
				c.seeds("2 false")
				c.must(deliver(c, c.choosing(conflict.KeepService)))
				c.takeEvents()
				c.must(c.up(withWritableFile, options{}))
				c.expect("")
				c.seeds("3 true")

				c.files("app.conf=4")
				c.must(deliver(c, c.choosing(conflict.TakeLocal)))
				c.seeds("4 false")
			})
		})
	}
}

func TestConflictNamesAllFilesThatTheFlagsDecide(t *testing.T) {
	const file = `services: {db: {image: runs, volumes: ["./state/db:/data", "./app.conf:/app.conf"]}}`
	simulate(t, func(c *cluster) {
		c.files("app.conf=1")
		c.must(c.up(file, options{}))
		for _, claim := range list[*corev1.PersistentVolumeClaim](c.Context(), c) {
			claim.Spec.VolumeName = claim.Name
			_, err := c.api.Transact(c.Context(), sdk.UpdateOp(claim))
			c.must(err)
		}
		c.writeRows("first")
		c.must(c.up(file, options{}))
		c.serviceWrites("base/rows", "written")
		c.writeRows("second")
		c.files("app.conf=2 .container/app.conf=written")
		c.fails(c.up(file, options{}), "files: ./state/db/base/rows, ./app.conf in service db")
		err := c.client().Kill(c.Context(), compose.Selection{File: c.load(file)}, "SIGHUP")
		c.fails(err, "files: ./app.conf in service db, ./state/db/base/rows")
	})
}

func TestWritableFileKeepsUpdatesAndRollbacks(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.files("app.conf=1")
		c.must(c.up(strings.Replace(withWritableFile, "app.conf:/app.conf", "app.conf:/etc/redis.conf", 1), options{}))
		web := c.service("web")
		if web.Spec.Strategy.Type != appsv1.RollingUpdateDeploymentStrategyType || !rollback.IsReversible(prune.Of(web)) {
			c.Errorf("the service has the strategy %s, or cannot roll back", web.Spec.Strategy.Type)
		}
		c.down(nil, compose.DownOptions{Volumes: true})
		c.says("has the files of a bind mount", true)
	})
}
