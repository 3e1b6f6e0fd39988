package compose_test

import (
	"archive/tar"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/sdk"
)

const withDirectory = `services: {db: {image: runs, volumes: ["./state/db:/data"]}}`

func (c *cluster) writeRows(text string) {
	c.must(os.MkdirAll(filepath.Join(c.dir, "state/db/base"), 0o755))
	c.write("state/db/base/rows", text)
}

// bindClaim gives the project's only PVC a volume, as the first pod does.
func (c *cluster) bindClaim(change func(*corev1.PersistentVolumeClaim)) string {
	claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
	claim.Spec.VolumeName = "volume"
	change(claim)
	_, err := c.api.Transact(c.Context(), sdk.UpdateOp(claim))
	c.must(err)
	return claim.Name
}

func (c *cluster) says(text string, want bool) {
	c.Helper()
	if strings.Contains(c.output.String(), text) != want {
		c.Errorf("%q in the output: want %t\n%s", text, want, &c.output)
	}
}

func TestUnreadableDirectoryStopsUp(t *testing.T) {
	spoilers := map[string]func(state string) error{
		"a dangling parent": func(state string) error { return errors.Join(os.RemoveAll(state), os.Symlink("unmounted", state)) },
		"a loop":            func(state string) error { return errors.Join(os.RemoveAll(state), os.Symlink("state", state)) },
	}
	if os.Geteuid() != 0 {
		for _, path := range []string{"/", "/db", "/db/base", "/db/base/rows"} {
			spoilers["no permission for "+path] = func(state string) error { return os.Chmod(state+path, 0) }
		}
	}
	for name, spoil := range spoilers {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.writeRows("precious")
				c.must(spoil(filepath.Join(c.dir, "state")))
				c.fails(c.up(withDirectory, options{}), "nothing was changed", "read ./state/db")
				c.fails(c.up(strings.Replace(withDirectory, "/data", "/data:ro", 1), options{}), "cannot read ./state/db")
				c.equal(names[*corev1.PersistentVolumeClaim](c), "")
				for _, path := range []string{"state", "state/db", "state/db/base"} {
					_ = os.Chmod(filepath.Join(c.dir, path), 0o755)
				}
			})
		})
	}
}

// fakeDocker has one running container, with a mount. Its volume "bound" is the directory state.
func (c *cluster) fakeDocker(mount string) {
	c.write("docker", strings.ReplaceAll(fmt.Sprintf(`#!/bin/sh
case $1 in
ps) echo 0123 ;;
inspect) echo '[{"Name": "/shop-db-1", "Mounts": [{%s}]}]' ;;
volume) echo '[{"Name": "bound", "Options": {"o": "bind", "device": "DIR/state"}}]' ;;
esac`, mount), "DIR", c.dir))
}

func TestDirectoryOfARunningContainerIsNotCopied(t *testing.T) {
	const advice = "docker stop shop-db-1"
	simulate(t, func(c *cluster) {
		c.writeRows("precious")
		c.must(os.Symlink("state", filepath.Join(c.dir, "link")))
		for _, source := range []string{"DIR", "DIR/state/db", "DIR/state/db/base", "DIR/link/db", "/host_mntDIR/state"} {
			c.fakeDocker(`"Type": "bind", "RW": true, "Source": "` + source + `"`)
			c.fails(c.up(withDirectory, options{}), "nothing was changed", "./state/db", advice)
		}
		c.fakeDocker(`"Type": "volume", "RW": true, "Name": "bound", "Source": "/var/lib/docker/volumes/bound/_data"`)
		c.fails(c.up(withDirectory, options{DockerVolumes: data.ImportVolumes}), advice)
		for mount, warns := range map[string]bool{
			`"RW": true, "Source": "DIR/state/db"`: true, `"RW": false, "Source": "DIR/state/db"`: false,
			`"RW": true, "Source": "DIR/state/db2"`: false,
		} {
			c.fakeDocker(mount)
			c.must(c.up(withDirectory, options{DryRun: true}))
			c.says(advice, warns)
		}
		c.write("docker", "#!/bin/sh\nexit 1")
		c.must(c.up(withDirectory, options{DryRun: true}))
		c.says("unknown whether a running container writes to ./state/db", true)
	})
}

// writeDatabase gives the directory the files of PostgreSQL.
func (c *cluster) writeDatabase(rows string) {
	c.writeRows(rows)
	c.write("state/db/PG_VERSION", "17")
}

func TestDatabaseOfAnEarlierTrial(t *testing.T) {
	const changed = "the database in ./state/db has changed"
	simulate(t, func(c *cluster) {
		c.must(c.up(withDirectory, options{}))
		claim := c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
		c.writeDatabase("monday")
		c.must(c.up(withDirectory, options{}))
		c.says(changed, true)
		c.fails(c.up(withDirectory, options{DockerVolumes: data.ImportVolumes}), changed)
		c.down(nil, compose.DownOptions{})
		c.fails(c.up(withDirectory, options{}), changed, "muster volume import "+claim, "--ignore-local-changes")
		c.equal(names[*appsv1.Deployment](c), "")

		data.NoteImport(c.Context(), c.api, namespace, claim, filepath.Join(c.dir, "state/db"))
		c.must(c.up(withDirectory, options{}))
		c.writeRows("monday") // Only the time changes.
		c.must(c.up(withDirectory, options{}))
		c.says("is not copied", false)

		c.writeRows("friday")
		c.down(nil, compose.DownOptions{})
		c.fails(c.up(withDirectory, options{}), changed)
		c.must(c.up(withDirectory, options{IgnoreLocalChanges: true}))
		c.must(c.up(withDirectory, options{DockerVolumes: data.ImportVolumes}))
		c.volumeHas("base/rows", "")
	})
}

func TestTrialWithoutADigest(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(withDirectory, options{NoStart: true}))
		c.bindClaim(func(claim *corev1.PersistentVolumeClaim) { delete(claim.Annotations, "muster-compose/source-digest") })
		c.writeDatabase("monday")
		touch := func(at time.Time) {
			for _, path := range []string{"state/db", "state/db/PG_VERSION", "state/db/base", "state/db/base/rows"} {
				c.must(os.Chtimes(filepath.Join(c.dir, path), at, at))
			}
		}
		touch(time.Now().Add(time.Hour))
		c.fails(c.up(withDirectory, options{}), "./state/db has changed")
		touch(time.Now().Add(-time.Hour))
		c.must(c.up(withDirectory, options{}))
	})
}

func TestRunningContainerIsReportedAfterATrial(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(withDirectory, options{NoStart: true}))
		c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
		c.writeDatabase("monday")
		c.fakeDocker(`"Type": "bind", "RW": true, "Source": "DIR/state/db"`)
		c.fails(c.up(withDirectory, options{}), "muster volume import")
		c.says("docker stop shop-db-1", true)
	})
}

func TestEmptyDirectoryDoesNotHideTheFilesOfATrial(t *testing.T) {
	const kept = "keeps its data from an earlier `up`"
	for _, existing := range []string{"state", "state/db"} {
		simulate(t, func(c *cluster) {
			c.must(os.MkdirAll(filepath.Join(c.dir, existing), 0o755))
			c.must(c.up(withDirectory, options{NoStart: true}))
			c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
			c.must(c.up(withDirectory, options{}))
			c.says(kept, true)
			c.must(c.up(withDirectory, options{}))
			c.says(kept, false)
		})
	}
}

func TestUpReportsDockersAnonymousVolumes(t *testing.T) {
	simulate(t, func(c *cluster) {
		for name, warns := range map[string]bool{strings.Repeat("ab", 32): true, "shop_data": false} {
			c.fakeDocker(`"Type": "volume", "Destination": "/data", "Name": "` + name + `"`)
			c.must(c.up("services: {db: {image: runs}}", options{DryRun: true}))
			c.says("docker cp --archive shop-db-1:/data/.", warns)
		}
	})
}

func TestSecondMigrationDoesNotStartOnOlderData(t *testing.T) {
	const file = "{services: {db: {image: runs, volumes: ['data:/data']}}, volumes: {data: }}"
	importing := options{DockerVolumes: data.ImportVolumes}
	simulate(t, func(c *cluster) {
		c.must(c.up(file, options{}))
		c.bindClaim(func(*corev1.PersistentVolumeClaim) {})
		c.write("docker", `#!/bin/sh
case $1$2 in
volumels) echo shop_data ;;
--version) echo podman ;;
volumeexport) /bin/cat "${0%/*}/volume.tar" ;;
esac`)
		writeInDocker := func(at time.Time) {
			var archive strings.Builder
			files := tar.NewWriter(&archive)
			c.must(errors.Join(files.WriteHeader(&tar.Header{Name: "rows", ModTime: at}), files.Close()))
			c.write("volume.tar", archive.String())
		}

		writeInDocker(time.Now().Add(-time.Hour))
		c.down(nil, compose.DownOptions{})
		c.must(c.up(file, importing))

		writeInDocker(time.Now().Add(time.Hour))
		c.must(c.up(file, importing)) // The service is deployed.
		c.down(nil, compose.DownOptions{})
		c.fails(c.up(file, importing), "the docker volume shop_data has changed", "kubectl delete pvc data", "--ignore-local-changes")
		c.equal(names[*appsv1.Deployment](c), "")
		importing.IgnoreLocalChanges = true
		c.must(c.up(file, importing))
	})
}
