//go:build long

// Package package_test builds the packages and checks their contents.
package package_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func run(t testing.TB, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// one is the file that a pattern names.
func one(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	if err != nil || len(found) != 1 {
		t.Fatalf("%s: found %q (%v), want one", pattern, found, err)
	}
	return found[0]
}

// packageVersion is a pre-release, whose version dpkg and rpm spell differently.
const packageVersion = "1.0.0-rc.1"

// buildPackages returns a directory with a release for this architecture.
func buildPackages(t testing.TB) string {
	t.Helper()
	return buildPackagesIn(t, t.TempDir())
}

func buildPackagesIn(t testing.TB, out string) string {
	t.Helper()
	run(t, harness.Root(), "make", "--no-print-directory", "package", "ARCH=amd64", "OUT="+out, "URL="+releaseURL, "VERSION=v"+packageVersion)
	return out
}

func TestPackages(t *testing.T) {
	out, root, control := buildPackages(t), t.TempDir(), t.TempDir()
	deb := one(t, filepath.Join(out, "muster_*_amd64.deb"))
	run(t, out, "dpkg-deb", "--extract", deb, root)
	run(t, out, "dpkg-deb", "--control", deb, control)

	t.Run("checksums", func(t *testing.T) {
		sums := harness.ReadFile(t, filepath.Join(out, "SHA256SUMS"))
		for _, pattern := range []string{"muster_*_amd64.deb", "muster-*.x86_64.rpm", "muster_*_linux_amd64.tar.gz", "muster_*.cdx.json", "install.sh"} {
			path := one(t, filepath.Join(out, pattern))
			if line := fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(harness.ReadFile(t, path))), filepath.Base(path)); !strings.Contains(sums, line) {
				t.Errorf("SHA256SUMS lacks %s", line)
			}
		}
	})
	t.Run("reproducible", func(t *testing.T) {
		shared := t.TempDir()
		run(t, shared, "sh", "-c", "chmod g+s . && mkdir muster-main stage")
		if first, second := harness.ReadFile(t, filepath.Join(out, "SHA256SUMS")), harness.ReadFile(t, filepath.Join(buildPackagesIn(t, shared), "SHA256SUMS")); first != second {
			t.Errorf("two builds differ:\n%s\n%s", first, second)
		}
		run(t, shared, "ls", "muster-main", "stage")
	})
	t.Run("SBOM", func(t *testing.T) {
		var bom struct{ Components []struct{ PURL string } }
		if err := json.Unmarshal([]byte(harness.ReadFile(t, one(t, filepath.Join(out, "*.cdx.json")))), &bom); err != nil {
			t.Fatal(err)
		}
		licenses := harness.ReadFile(t, filepath.Join(root, "usr/share/doc/muster/THIRD_PARTY_LICENSES"))
		for _, module := range []string{"github.com/hashicorp/raft", "k8s.io/kubectl"} {
			if !strings.Contains(fmt.Sprint(bom), "{pkg:golang/"+module+"@v") || !strings.Contains(licenses, module+": LICENSE") {
				t.Errorf("the SBOM or the licenses lack %s", module)
			}
		}
	})
	t.Run("install script", func(t *testing.T) { checkInstallScript(t, out) })
	t.Run("binary", func(t *testing.T) {
		binary := one(t, filepath.Join(root, "usr/libexec/muster/*/muster"))
		if link, err := os.Readlink(filepath.Join(root, "usr/bin/muster")); err != nil || filepath.Join(root, link) != binary {
			t.Errorf("/usr/bin/muster leads to %s (%v), want %s", link, err, binary)
		}
		version := strings.TrimSpace(run(t, out, "dpkg-deb", "--field", deb, "Version"))
		run(t, out, "dpkg", "--validate-version", version)
		if want := strings.Replace(packageVersion, "-", "~", 1); version != want {
			t.Errorf("the package has the version %s, want %s", version, want)
		}
		if filepath.Base(filepath.Dir(binary)) != packageVersion {
			t.Errorf("%s is not in the directory that `muster upgrade %s` uses", binary, packageVersion)
		}
		if printed := run(t, out, binary, "version"); !strings.Contains(printed, " v"+packageVersion+" ") {
			t.Errorf("muster version printed %q, want %s", printed, packageVersion)
		}
	})
	t.Run("control", func(t *testing.T) {
		got := harness.ReadFile(t, filepath.Join(control, "control"))
		for _, line := range []string{
			`Depends: containerd \| containerd\.io, ca-certificates`,
			`Maintainer: [^<]+ <\S+@\S+>`,
			`Description: [^A-Z].{10,70}[^.]`, // a phrase, as lists of packages show it
		} {
			if !regexp.MustCompile(`(?m)^` + line + `$`).MatchString(got) {
				t.Errorf("no line is %s:\n%s", line, got)
			}
		}
		if got := harness.ReadFile(t, filepath.Join(control, "conffiles")); strings.TrimSpace(got) != "/etc/muster/muster.yaml\n/etc/needrestart/conf.d/muster.conf" {
			t.Errorf("conffiles: %q", got)
		}
		for _, script := range []string{"preinst", "postinst", "prerm", "postrm"} {
			run(t, control, "sh", "-n", script)
		}
	})
	t.Run("manual", func(t *testing.T) {
		packed, err := gzip.NewReader(strings.NewReader(harness.ReadFile(t, filepath.Join(root, "usr/share/man/man1/muster-start.1.gz"))))
		if err != nil {
			t.Fatal(err)
		}
		page, err := io.ReadAll(packed)
		if err != nil || (!bytes.Contains(page, []byte("\\-\\-config")) && !bytes.Contains(page, []byte("--config"))) {
			t.Errorf("the page of muster start does not have its flags (%v):\n%s", err, page)
		}
		for _, shell := range []string{"bash-completion/completions/muster", "zsh/vendor-completions/_muster", "fish/vendor_completions.d/muster.fish"} {
			if !strings.Contains(harness.ReadFile(t, filepath.Join(root, "usr/share", shell)), "__complete") {
				t.Errorf("%s completes nothing", shell)
			}
		}
	})
	t.Run("network managers", func(t *testing.T) {
		for _, file := range []string{"systemd/network/10-muster.network", "NetworkManager/conf.d/muster.conf"} {
			if got := harness.ReadFile(t, filepath.Join(root, "usr/lib", file)); !strings.Contains(got, "muster*") {
				t.Errorf("%s leaves the pods' bridge to others:\n%s", file, got)
			}
		}
	})
	t.Run("units", func(t *testing.T) { checkUnits(t, root) })
	t.Run("upgrades", func(t *testing.T) { checkUpgrades(t, root, control) })
}

// checkUnits runs what each unit runs, as far as its configuration, and has systemd read it.
func checkUnits(t *testing.T, root string) {
	start := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/muster (\S+) --config (\S+)$`)
	binary := one(t, filepath.Join(root, "usr/libexec/muster/*/muster"))
	for _, unit := range []string{"muster", "muster-server", "muster-agent"} {
		path := filepath.Join(root, "usr/lib/systemd/system", unit+".service")
		command := start.FindStringSubmatch(harness.ReadFile(t, path))
		if command == nil {
			t.Errorf("%s does not start muster with its configuration", unit)
			continue
		}
		if harness.ReadFile(t, path) != harness.ReadFile(t, filepath.Join(harness.Root(), "deploy/package", unit+".service")) {
			t.Errorf("the package's %s.service is not the one that other tests run", unit)
		}
		checkSettings(t, unit, harness.ReadFile(t, path))
		settings := harness.ReadFile(t, filepath.Join(root, command[2]))
		if unit == "muster" { // which has every flag that the examples in the file name
			settings = regexp.MustCompile(`(?m)^#([a-z]|  )`).ReplaceAllString(settings, "$1")
		}
		// The mistake comes last: all that is installed was read before.
		wrong := filepath.Join(t.TempDir(), "muster.yaml")
		harness.WriteFile(t, wrong, settings+"\nlog-levl: info\n")
		said, err := exec.CommandContext(t.Context(), binary, command[1], "--config", wrong).CombinedOutput()
		if err == nil || !strings.Contains(string(said), "did you mean `log-level`?") {
			t.Errorf("muster %s read its configuration: %v %s", command[1], err, said)
		}
		// The programs and units of others are looked for on this machine, which may lack them.
		report, _ := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", "--recursive-errors=no", path).CombinedOutput()
		for line := range strings.Lines(string(report)) {
			if strings.Contains(line, unit+".service") && !strings.Contains(line, "/usr/bin/muster is not executable") {
				t.Errorf("systemd: %s", line)
			}
		}
	}
}
