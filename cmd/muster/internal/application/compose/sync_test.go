package compose_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles/filestest"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
)

// openFiles gives all containers the same volume: at /data, or where a temporary pod mounts it.
func (c *cluster) openFiles(container podexec.Container) containerfiles.Files {
	root := filepath.Join(c.dir, ".container")
	c.must(os.MkdirAll(filepath.Join(root, "data"), 0o755))
	_ = os.Symlink("data", filepath.Join(root, "muster-volume")) // It may exist.
	if strings.Contains(container.Pod, "-cp-") {
		c.output.WriteString("in a temporary pod\n")
	}
	return filestest.Directory(c, root)
}

func (c *cluster) serviceWrites(name, content string) { c.write(".container/data/"+name, content) }

// volumeHas takes "" for a missing file.
func (c *cluster) volumeHas(name, want string) {
	c.Helper()
	content, _ := os.ReadFile(filepath.Join(c.dir, ".container/data", name))
	c.equal([]string{string(content)}, want)
}

// startWithRows deploys a file, and then copies the file base/rows into its volume.
func (c *cluster) startWithRows(file string) {
	c.must(c.up(file, options{}))
	c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
	c.writeRows("first")
	c.must(c.up(file, options{}))
	c.volumeHas("base/rows", "first")
	c.expect("+db")
}

func TestUpCopiesAnEditAndKeepsTheServicesFiles(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.startWithRows(withDirectory)
		c.serviceWrites("passwords", "kept")
		c.writeRows("second")
		c.must(c.up(withDirectory, options{DryRun: true}))
		c.says("Would copy ./state/db/base/rows", true)
		c.volumeHas("base/rows", "first")

		c.must(c.up(withDirectory, options{}))
		c.says("in a temporary pod", false)
		c.volumeHas("base/rows", "second")
		c.expect("")

		c.down(nil, compose.DownOptions{})
		c.writeRows("third")
		c.must(c.up(withDirectory, options{}))
		c.says("in a temporary pod", true)
		c.volumeHas("base/rows", "third")
		c.volumeHas("passwords", "kept")
		if pods := names[*corev1.Pod](c); len(pods) != 1 {
			c.Errorf("pods: %q, want only the service's", pods)
		}
	})
}

func TestConflictStopsUpBeforeItChangesAnything(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.startWithRows(withDirectory)
		c.serviceWrites("base/rows", "the service's")
		c.writeRows("second")
		changed := strings.Replace(withDirectory, "image: runs", "image: runs, command: [new]", 1)
		c.fails(c.up(changed, options{}), "nothing was changed", "./state/db/base/rows", "--ignore-local-changes", "--prefer-local-changes")
		c.expect("")
		c.must(c.up(changed, options{IgnoreLocalChanges: true}))
		c.must(c.up(changed, options{}))
		c.volumeHas("base/rows", "the service's")
	})
}

func TestAnotherMountDoesNotReceiveTheEdit(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.startWithRows(strings.Replace(withDirectory, "image: runs", "image: runs, tmpfs: [/data/base]", 1))
		c.says("in a temporary pod", true)
	})
}

func TestEditReachesAServiceThatExitsDuringTheCopy(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.startWithRows(withDirectory)
		c.writeRows("second")
		client := c.client()
		client.OpenFiles = func(container podexec.Container) containerfiles.Files {
			if strings.Contains(container.Pod, "-cp-") {
				return c.openFiles(container)
			}
			return containerfiles.Files{Run: func(context.Context, []string, podexec.Streams) error { return errors.New("container not found") }}
		}
		c.must(client.SyncDirectories(c.Context(), c.load(withDirectory), []string{"db"}))
		c.volumeHas("base/rows", "second")
	})
}

func TestSyncDirectoriesCopiesOnlyForTheSelectedServices(t *testing.T) {
	const file = `services: {db: {image: runs, volumes: ["./state/db:/data"]}, web: {image: runs}}`
	simulate(t, func(c *cluster) {
		c.startWithRows(withDirectory)
		c.must(c.up(file, options{}))
		c.writeRows("second")
		c.must(c.client().SyncDirectories(c.Context(), c.load(file), []string{"web"}))
		c.must(c.client().SyncDirectories(c.Context(), nil, []string{"db"}))
		c.volumeHas("base/rows", "first")
		rejected := strings.Replace(file, "web: {image: runs", "web: {image: runs, volumes: ['/var/run/docker.sock:/sock']", 1)
		c.must(c.client().Restart(c.Context(), c.load(rejected), []string{"db"}, false))
		c.volumeHas("base/rows", "second")

		c.push(file)
		c.writeRows("not committed")
		c.must(c.client().SyncDirectories(c.Context(), c.load(file), []string{"db"}))
		c.says("commit the files", true)
		c.volumeHas("base/rows", "second")
	})
}
