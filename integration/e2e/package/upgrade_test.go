//go:build long

package package_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// machine is a directory in which dpkg installs the package and runs its scripts, with the
// programs that they call.
type machine struct{ root, tree string }

// newMachine takes the package's files and its control files.
func newMachine(t *testing.T, tree, control string) *machine {
	t.Helper()
	m := &machine{root: t.TempDir(), tree: tree}
	run(t, "/", "sh", "-c", `cp -L --parents $(ldd /bin/sh /bin/readlink /bin/ln /bin/rm /bin/mv /bin/rmdir /bin/grep /bin/find | grep -o '/[^ :]*' | sort -u) "$0"`, m.root)
	if err := os.CopyFS(filepath.Join(tree, "DEBIAN"), os.DirFS(control)); err != nil {
		t.Fatal(err)
	}
	for path, content := range map[string]string{
		"var/lib/dpkg/status": "", "var/lib/dpkg/info/format": "1\n", "var/lib/dpkg/updates/.keep": "", "var/log/dpkg.log": "",
		"dev/null": "", "proc/self/mountinfo": "", "var/lib/muster/server/state": "data",
		// A systemd that refuses, as it does for a masked unit, must not keep dpkg from its work.
		"run/systemd/system/x": "", "bin/systemctl": "#!/bin/sh\nexit 1\n",
	} {
		m.write(t, path, content)
	}
	if err := os.Chmod(filepath.Join(m.root, "bin/systemctl"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(m.root, "var/lib/dpkg/updates/.keep")); err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *machine) write(t *testing.T, path, content string) {
	t.Helper()
	path = filepath.Join(m.root, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, path, content)
}

func (m *machine) dpkg(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, m.root, "dpkg", append([]string{"--root=" + m.root, "--force-depends"}, args...)...)
}

// install packs the files as another version, whose program is a word, and installs that.
func (m *machine) install(t *testing.T, version string) {
	t.Helper()
	binary := one(t, filepath.Join(m.tree, "usr/libexec/muster/*/muster"))
	dir, link := filepath.Join(m.tree, "usr/libexec/muster", version), filepath.Join(m.tree, "usr/bin/muster")
	if filepath.Dir(binary) != dir {
		if err := os.Rename(filepath.Dir(binary), dir); err != nil {
			t.Fatal(err)
		}
	}
	control := filepath.Join(m.tree, "DEBIAN/control")
	changed := regexp.MustCompile(`(?m)^Version: .*$`).ReplaceAllString(harness.ReadFile(t, control), "Version: "+version)
	for path, content := range map[string]string{filepath.Join(dir, "muster"): "new " + version, control: changed} {
		harness.WriteFile(t, path, content)
	}
	run(t, m.tree, "ln", "-sfn", "/usr/libexec/muster/"+version+"/muster", link)
	deb := filepath.Join(t.TempDir(), "muster.deb")
	run(t, m.tree, "dpkg-deb", "-Znone", "--build", m.tree, deb)
	m.dpkg(t, "--install", deb)
}

func (m *machine) expectVersions(t *testing.T, want ...string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(m.root, "usr/libexec/muster/*/*"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, path := range found {
		version := filepath.Base(filepath.Dir(path))
		got = append(got, version)
		if filepath.Base(path) != "muster" || harness.ReadFile(t, path) != "new "+version {
			t.Errorf("%s is not the program of its version", path)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("versions %q are installed, want %q", got, want)
	}
}

func (m *machine) hasData() bool {
	_, err := os.Stat(filepath.Join(m.root, "var/lib/muster/server/state"))
	return err == nil
}

func checkUpgrades(t *testing.T, tree, control string) {
	m := newMachine(t, tree, control)
	m.install(t, "1.0")
	m.install(t, "1.1")
	m.install(t, "1.2")
	m.expectVersions(t, "1.1", "1.2")

	// Somebody went back to 1.1; that is what the next upgrade has to keep.
	run(t, m.root, "ln", "-sfn", "/usr/libexec/muster/1.1/muster", filepath.Join(m.root, "usr/bin/muster"))
	m.install(t, "1.3")
	m.expectVersions(t, "1.1", "1.3")
	m.install(t, "1.3")
	m.expectVersions(t, "1.1", "1.3")

	// `muster upgrade` has switched to 1.4 before its package arrives. A rollback still needs 1.3.
	m.write(t, "usr/libexec/muster/1.4/muster", "new 1.4")
	run(t, m.root, "rm", "-r", "usr/libexec/muster/1.1")
	run(t, m.root, "ln", "-sfn", "/usr/libexec/muster/1.4/muster", "usr/bin/muster")
	m.install(t, "1.4")
	m.expectVersions(t, "1.3", "1.4")
	m.install(t, "1.5")
	m.expectVersions(t, "1.4", "1.5")

	m.dpkg(t, "--remove", "muster")
	m.expectVersions(t)
	if !m.hasData() {
		t.Error("removing the package removed the data")
	}
	for source, mount := range map[string]string{"/": "agent/volume", "/var/lib/muster/server": "agent/agent/volumes"} {
		m.write(t, "proc/self/mountinfo", "9 1 8:1 "+source+" /var/lib/muster/"+mount+" rw - ext4 /dev/sda rw\n")
		if said := m.dpkg(t, "--purge", "muster"); !m.hasData() || !strings.Contains(said, mount+" is still mounted") {
			t.Errorf("the purge ignored the mount of %s on %s: %s", source, mount, said)
		}
		m.install(t, "1.3")
	}
	m.write(t, "proc/self/mountinfo", "9 1 8:1 / /var/lib/muster/agent/agent/volumes rw - ext4 /dev/sdb rw\n") // a dedicated disk
	m.checkPurgeWithSymlinks(t)
	for _, dataDir := range []string{"/var/lib/muster/agent", "/var/lib/muster", "/var/lib/muster/my data/agent"} {
		m.checkPurge(t, dataDir)
	}
	m.install(t, "1.3")
	m.write(t, "proc/self/mountinfo", "9 1 8:1 / /var/lib/muster rw - ext4 /dev/sda rw\n")
	disk := filepath.Join(m.root, "var/lib/muster") // which cannot be removed, only emptied
	run(t, "/", "mount", "-t", "tmpfs", "disk", disk)
	defer run(t, "/", "umount", disk)
	m.write(t, "var/lib/muster/server/state", "data")
	if said := m.dpkg(t, "--purge", "muster"); m.hasData() {
		t.Errorf("purging left the data: %s", said)
	}
}

// checkPurge purges a node that has the given data directory.
func (m *machine) checkPurge(t *testing.T, dataDir string) {
	m.install(t, "1.3")
	volumes := dataDir + "/agent/volumes"
	kept := []string{"/srv/agent/volumes/pvc-2/file", "/srv/file", volumes + "/pvc-1/file", "/var/lib/muster/images/APP.TAR"}
	for _, path := range append(kept, dataDir+"/agent/pods/1/file", dataDir+"/pki/ca.crt", "/var/lib/muster/.hidden") {
		m.write(t, path, "data")
	}
	run(t, m.root, "ln", "-s", "/srv", "var/lib/muster/disk")
	run(t, m.root, "ln", "-s", "file", "."+dataDir+"/agent/pods/1/agent")
	run(t, m.root, "ln", "-s", "APP.TAR", "var/lib/muster/images/latest.tar")
	kept = append(kept, "/var/lib/muster/images/latest.tar")
	said := m.dpkg(t, "--purge", "muster")
	left := strings.Split(strings.TrimSpace(run(t, m.root, "find", "srv", "var/lib/muster", "!", "-type", "d", "-printf", `/%p\n`, "-delete")), "\n")
	slices.Sort(left)
	slices.Sort(kept)
	if !slices.Equal(left, kept) {
		t.Errorf("the purge left %q, want %q", left, kept)
	}
	for _, want := range []string{"kept in " + volumes + "\n", "kept in /var/lib/muster/images\n", "kept in /srv\n", "has deleted the cluster data"} {
		if !strings.Contains(said, want) {
			t.Errorf("the purge did not print %q:\n%s", want, said)
		}
	}
}

// checkPurgeWithSymlinks purges with symlinks into the data directory, and with one in its place.
func (m *machine) checkPurgeWithSymlinks(t *testing.T) {
	for _, c := range []struct{ link, undo, want string }{
		{"ln -s server muster/images", "rm muster/images", "/images is a symlink into /var/lib/muster\n"},
		{"mkdir muster/images && ln -s ../server/state muster/images/a.tar", "rm -r muster/images", "/a.tar is a symlink into"},
		{"mkdir -p muster/agent/volumes && ln -s ../../server muster/agent/volumes/pvc", "rm -r muster/agent", "/pvc is a symlink into"},
		{"mv muster moved && ln -s moved muster", "mv -T moved muster", "kept in /var/lib/moved\n"},
	} {
		m.install(t, "1.3")
		run(t, m.root+"/var/lib", "sh", "-c", c.link)
		output := m.dpkg(t, "--purge", "muster")
		run(t, m.root+"/var/lib", "sh", "-c", c.undo)
		if !m.hasData() || !strings.Contains(output, c.want) {
			t.Errorf("after %s, the purge must keep the data and print %q:\n%s", c.link, c.want, output)
		}
	}
}
