package upgrader

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// script runs one of the package's below the layout's root, and returns what it prints and has systemd do.
func script(t *testing.T, l layout.Layout, name string, active bool) string {
	t.Helper()
	text, err := os.ReadFile("../../../../../../deploy/package/" + name)
	must(t, err, os.MkdirAll(filepath.Join(l.Root, "run/systemd/system"), 0o755))
	systemctl := `systemctl() { echo "called $*"; [ "$2" != is-active ] || ` + map[bool]string{true: "true", false: "false"}[active] + "; }\n"
	moved := strings.NewReplacer("/usr/", l.Root+"/usr/", "/run/", l.Root+"/run/").Replace(string(text))
	out, err := exec.CommandContext(t.Context(), "sh", "-c", systemctl+moved).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", name, err, out)
	}
	return string(out)
}

// unpack does what the package manager does between the scripts.
func unpack(t *testing.T, l layout.Layout, owned, version string) {
	t.Helper()
	must(t, os.Remove(l.Binary(owned)), os.MkdirAll(filepath.Dir(l.Binary(version)), 0o755), os.WriteFile(l.Binary(version), nil, 0o600), l.Use(version))
}

func TestPackageScripts(t *testing.T) {
	for name, c := range map[string]struct {
		installs        []string
		active, onTrial bool
		link, wanted    string
		versions        []string
		restarts        bool
	}{
		"runs":         {[]string{"2"}, true, false, "old", "2", []string{"2", "old"}, false},
		"broken":       {[]string{"2"}, false, false, "2", "", []string{"2", "old"}, true},
		"again":        {[]string{"old"}, true, false, "old", "", []string{"good", "old", "older"}, false},
		"second comes": {[]string{"2", "3"}, true, false, "old", "3", []string{"3", "old"}, false},
		"taken back":   {[]string{"2", "old"}, true, false, "old", "", []string{"old"}, false},
		"on trial":     {[]string{"2"}, true, true, "old", "2", []string{"2", "good", "old", "older"}, false},
	} {
		l, owned, reported := newModel(t, "good").layout, "old", ""
		if !c.onTrial {
			must(t, os.Remove(l.Record()))
		}
		for _, version := range c.installs {
			script(t, l, "preinstall", c.active)
			unpack(t, l, owned, version)
			owned, reported = version, script(t, l, "postinstall", c.active)
		}
		if c.wanted != "" {
			reported += script(t, l, "postinstall", c.active) // as dpkg-reconfigure does
		}
		link, _ := l.Current()
		if link != c.link || l.Wanted() != c.wanted || !slices.Equal(l.Versions(), c.versions) || l.Installing() ||
			strings.Contains(reported, "try-restart") != c.restarts || strings.Contains(reported, "ln -sfn") != (c.wanted != "") {
			t.Errorf("%s: the link names %q, %q is wanted, %q are there:\n%s", name, link, l.Wanted(), l.Versions(), reported)
		}
	}
}

func TestPackageAfterUpgradeKeepsThePreviousVersion(t *testing.T) {
	l := newModel(t, "good").layout
	must(t, os.Remove(l.Record()), l.Use("good"))
	script(t, l, "preinstall", true)
	unpack(t, l, "old", "good")
	script(t, l, "postinstall", true)
	if !slices.Contains(l.Versions(), "old") {
		t.Errorf("a rollback needs the version old, but the versions are %q", l.Versions())
	}
	spares, err := filepath.Glob(l.Binary("*") + ".*")
	if err != nil || spares != nil {
		t.Errorf("the scripts left %q: %v", spares, err)
	}
}

func TestTrialEndsWhenAPackageTakesItsPlace(t *testing.T) {
	for link, meddle := range map[string]func(layout.Layout) error{
		"older": func(l layout.Layout) error { return l.Use("older") },
		"hangs": func(l layout.Layout) error { return os.Remove(l.Binary("old")) },
	} {
		randtest.Bubble(t, func(t *testing.T) {
			m := newModel(t, "hangs")
			m.boot(t, 5)
			must(t, meddle(m.layout))
			r := m.boot(t, 0)
			if now, _ := m.layout.Current(); now != link || r.Trial != nil || !strings.Contains(r.Last.Detail, "was not rolled back") {
				t.Errorf("the link names %s, not %s: %+v", now, link, r)
			}
		})
	}
}

func TestUnfinishedInstallationIsLeftAlone(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m, begun := newModel(t, "good"), time.Now()
		must(t, os.Link(m.layout.Binary("old"), m.layout.Binary("old")+".kept"))
		r := m.boot(t, 0)
		if took := time.Since(begun); took < packageTimeout || r.Last.State != upgradestatus.Reached || len(m.layout.Versions()) != 3 {
			t.Errorf("after %s, %q are there: %+v", took, m.layout.Versions(), r)
		}
	})
}

func want(t *testing.T, l layout.Layout, version string) {
	t.Helper()
	must(t, os.Symlink(l.Binary(version), filepath.Join(l.Dir(), "wanted")))
}

func TestPendingVersionSurvivesConcurrentStep(t *testing.T) {
	u := newModel(t, "good").upgrader()
	u.record = record{}
	want(t, u.Layout, "good")
	if _, err := u.follow(t.Context(), standalone{}, "good"); err != nil || u.Layout.Wanted() != "good" {
		t.Errorf("%q is wanted: %v", u.Layout.Wanted(), err)
	}
}

func TestStoppedServiceIsNotStarted(t *testing.T) {
	for state, tried := range map[string]bool{"inactive": false, "activating": true} {
		m := newModel(t, "good")
		u := m.upgrader()
		m.state, u.cluster, u.record = state, &cluster{}, record{Services: []string{"muster.service"}}
		// The program is sh, so `muster version` runs this file. One that was just written may be busy.
		echo := filepath.Join(t.TempDir(), "version")
		must(t, os.WriteFile(echo, []byte("echo muster good"), 0o600), os.Remove(m.layout.Binary("good")), os.Symlink("/bin/sh", m.layout.Binary("good")))
		t.Chdir(filepath.Dir(echo))
		err := u.begin(t.Context(), standalone{}, task{version: "good"}, "old")
		if (u.record.Trial != nil) != tried || errors.As(err, &rejection{}) {
			t.Errorf("%s: %+v: %v", state, u.record, err)
		}
	}
}
