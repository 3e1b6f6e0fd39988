package compose_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

const configured = `
services:
  web: {image: runs, restart: always, volumes: ["./conf:/conf:ro"], secrets: [key], configs: [inline]}
  other: {image: runs, restart: always, volumes: ["./conf:/conf:ro"]}
secrets: {key: {file: ./key}}
configs: {inline: {content: first}}
`

// files writes words of the form PATH=CONTENT, and removes the paths without a content.
func (c *cluster) files(text string) {
	for word := range strings.FieldsSeq(text) {
		name, content, _ := strings.Cut(word, "=")
		c.must(os.MkdirAll(filepath.Dir(filepath.Join(c.dir, name)), 0o755))
		if path := c.write(name, content); content == "" {
			c.must(os.Remove(path))
		}
	}
}

// sees compares the files of the Secrets that a service's template mounts, as PATH=CONTENT.
func (c *cluster) sees(service, want string) {
	c.Helper()
	var got []string
	spec := workload.Template(c.service(service)).Spec
	for _, m := range spec.Containers[0].VolumeMounts {
		volume := spec.Volumes[slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })].Secret
		if volume == nil {
			continue
		}
		secret, err := sdk.Get[*corev1.Secret](c.Context(), c.api, namespace, volume.SecretName)
		c.must(err)
		if index, _ := dockercompat.IndexOf(secret); index != nil {
			volume.Items = index.Items
		}
		for _, item := range volume.Items {
			got = append(got, filepath.Join(m.MountPath, strings.TrimPrefix(item.Path, m.SubPath))+"="+string(secret.Data[item.Key]))
		}
	}
	c.equal(got, want)
}

func (c *cluster) reload(text string, services ...string) error {
	return c.client().Kill(c.Context(), compose.Selection{File: c.load(text), Services: services}, "SIGHUP")
}

func (c *cluster) restart(text string, services ...string) error {
	return c.client().Restart(c.Context(), c.load(text), services, true)
}

func TestSignalDeliversOnlyEditedFiles(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.files("conf/a=1 conf/b=2 key=old")
		c.must(c.up(configured, options{}))
		c.takeEvents()
		c.must(c.reload(configured))
		c.revisions("CLI:Succeeded")

		c.files("conf/a= conf/b=20 conf/sub/c=3 conf/d=4 key=new")
		c.must(c.reload(strings.NewReplacer("first", "second", "image: runs", "image: missing").Replace(configured), "web"))
		c.sees("web", "/conf/b=20 /conf/d=4 /conf/sub/c=3 /run/secrets/key=new /inline=first")
		c.sees("other", "/conf/a=1 /conf/b=2")
		c.must(c.reload(configured))
		c.revisions("CLI:Succeeded CLI:Succeeded CLI:Succeeded")
		c.drift("")

		c.must(c.up(configured, options{}))
		c.expect("")
		c.revisions("CLI:Succeeded CLI:Succeeded CLI:Succeeded")

		c.files("conf/d= conf/e=4") // Only a name changes.
		c.must(c.up(configured, options{}))
		c.sees("other", "/conf/b=20 /conf/e=4 /conf/sub/c=3")
	})
}

func TestRollbackReturnsToTheFilesBeforeARestart(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.files("conf/a=1 key=old")
		c.must(c.up(configured, options{}))
		c.files("conf/a=2 conf/b=3")
		c.must(c.restart(configured, "other"))
		c.takeEvents()
		c.must(c.rollBack(1))
		c.expect("+other -other")
		c.sees("other", "/conf/a=1")
		c.drift("")
		c.must(c.rollBack(2))
		c.sees("other", "/conf/a=2 /conf/b=3")
		c.drift("")
	})
}

func TestStartDeliversToAStoppedService(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.files("conf/a=1 key=old")
		c.must(c.up(configured, options{}))
		c.must(c.client().Stop(c.Context(), compose.Selection{}))
		c.files("conf/a=2")
		c.must(c.client().Start(c.Context(), nil, compose.StartOptions{Services: []string{"web"}}))
		c.sees("web", "/conf/a=1 /run/secrets/key=old /inline=first")
		c.must(c.client().Start(c.Context(), c.load(configured), compose.StartOptions{Services: []string{"other"}}))
		c.sees("other", "/conf/a=2")
	})
}

func TestChangedMountIsNotDelivered(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.files("conf/a=1 next/a=2 key=old")
		c.must(c.up(configured, options{}))
		c.must(c.restart(strings.ReplaceAll(configured, "./conf", "./next"), "other"))
		c.says("service other keeps its old files at /conf", true)
		c.sees("other", "/conf/a=1")
		c.files("key=")
		c.must(c.restart(configured, "web"))
		c.says("service web keeps its old files at /run/secrets/key", true)
		c.sees("web", "/conf/a=1 /run/secrets/key=old /inline=first")
	})
}

func TestMountsThatShareASecretAreSeparated(t *testing.T) {
	simulate(t, func(c *cluster) {
		const twice = `services: {web: {image: runs, restart: always, volumes: ["./a:/a/conf:ro", "./b:/b/conf:ro"]}}`
		c.files("a/x=1 b/x=1")
		c.must(c.up(twice, options{}))
		c.files("b/x=2")
		c.must(c.restart(twice))
		c.sees("web", "/a/conf/x=1 /b/conf/x=2")
	})
}

func TestRestartReplacesVolumes(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := strings.Replace(withDirectory, "/data", "/data:ro", 1)
		s := newSite(c)
		restart := func() {
			client := c.client()
			client.Registry = s
			c.takeEvents()
			c.must(client.Restart(c.Context(), c.load(file), nil, true))
			c.expect("+db -db")
			c.drift("")
			c.must(s.deploy(options{}))
			c.expect("")
		}
		c.files("state/db/none=")
		c.must(s.deploy(options{}))
		c.files("state/db/a=1")
		c.fails(c.reload(file), "nothing was changed", "run `muster compose restart db`")
		restart()
		c.sees("db", "/data/a=1")
		for _, version := range []string{"1", "2"} {
			s.build(version)
			c.fails(c.reload(file), "run `muster compose restart db`")
			restart()
			c.must(c.reload(file))
		}
		s.stores(2)
	})
}

func TestFinishedJobRunsAgainWithANewVolume(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `services: {task: {image: succeeds, restart: "no", volumes: ["./in:/in:ro"]}}`
		c.files("in/none=")
		c.must(c.up(file, options{}))
		time.Sleep(time.Minute)
		c.files("in/a=1")
		c.must(c.restart(file))
		if volume := list[*batchv1.Job](c.Context(), c)[0].Spec.Template.Spec.Volumes[0]; volume.Secret == nil || volume.EmptyDir != nil {
			c.Errorf("the Job has the volume %v", volume)
		}
	})
}

func TestStartHasTheAgentUpdateARunningService(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.files("conf/a=1 key=old")
		c.must(c.up(configured, options{}))
		c.files("key=new")
		c.must(c.client().Start(c.Context(), c.load(configured), compose.StartOptions{}))
		var asked []string
		for _, pod := range list[*corev1.Pod](c.Context(), c) {
			for container, request := range dockercompat.Requests(pod.Annotations) {
				asked = append(asked, container+":"+string(request.Action))
			}
		}
		c.equal(asked, "web:start")
	})
}

func TestRunningJobIsReplacedForANewVolume(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `services: {web: {image: runs, restart: "no", volumes: ["./in:/in:ro"]}}`
		c.files("in/none=")
		c.must(c.up(file, options{}))
		c.files("in/a=1")
		c.must(c.restart(file))
		pods := list[*corev1.Pod](c.Context(), c)
		if len(pods) != 1 || pods[0].Spec.Volumes[0].Secret == nil {
			c.Errorf("want one pod with the Secret, got %v", pods)
		}
	})
}
