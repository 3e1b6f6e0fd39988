package uninstall

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/runtime/containerd"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/membership/join"
)

func TestConsequences(t *testing.T) {
	pods := make([]containerd.PodName, 7)
	for i := range pods {
		pods[i] = containerd.PodName{Namespace: "default", Name: "p" + string(rune('a'+i))}
	}
	server := func(servers int) Member { return Member{Kind: Server, Name: "s", Servers: servers} }
	worker := Member{Kind: Node, Name: "n", Servers: 3}
	for name, test := range map[string]struct {
		machine Machine
		options Options
		want    []string
		not     string
	}{
		"only server": {Machine{Members: []Member{server(1), worker}, Pods: pods}, Options{}, []string{"default/pe, 2 more", "all its objects are lost", "backup save"}, "other nodes"},
		"of three":    {Machine{Members: []Member{server(3)}}, Options{}, []string{"one of 3 servers", "muster member remove s"}, "all its objects are lost"},
		"node":        {Machine{Members: []Member{worker}, Pods: pods}, Options{}, []string{"other nodes", "kubectl delete node n"}, "servers"},
		"data kept":   {Machine{Members: []Member{server(1), worker}, Pods: pods}, Options{KeepData: true}, []string{"start again", "The data stays"}, "all its objects are lost"},
	} {
		got := strings.Join(test.machine.Consequences(test.options), "\n")
		for _, want := range test.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: no %q in\n%s", name, want, got)
			}
		}
		if strings.Contains(got, test.not) {
			t.Errorf("%s: %q in\n%s", name, test.not, got)
		}
	}
}

// TestRemoveData deletes what is a member's, and nothing else: neither a file beside it nor
// a directory that only has the right name.
func TestRemoveData(t *testing.T) {
	dir := t.TempDir()
	member := filepath.Join(dir, "server")
	if err := (join.Membership{Name: "s", ClusterID: "c", GossipKey: []byte("k")}).Save(member); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"server/raft/log/1", "server/pki/ca.key", "server/server-metrics/1", "server/last-error", "server/installation", "server/removed.a1B2c3/pki/ca.key", "server/crashes", "server/monday.snap", "agent/images/mine", "notes"} {
		path := filepath.Join(dir, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	elsewhere := t.TempDir() // on a larger disk, say
	if err := errors.Join(os.WriteFile(filepath.Join(elsewhere, "blob"), nil, 0o600), os.Symlink(elsewhere, filepath.Join(member, "images"))); err != nil {
		t.Fatal(err)
	}
	machine, err := Find(t.Context(), dir, "")
	if err != nil || len(machine.Members) != 1 || machine.Members[0].Kind != Server || machine.Node != nil {
		t.Fatalf("found %+v, %v", machine, err)
	}
	var said strings.Builder
	if err := machine.Run(t.Context(), &said, machine.Plan(Options{})); err != nil || !strings.Contains(said.String(), "monday.snap") {
		t.Errorf("%v: %s", err, &said)
	}
	var left []string
	_ = filepath.WalkDir(dir, func(path string, d os.DirEntry, _ error) error {
		if !d.IsDir() {
			left = append(left, strings.TrimPrefix(path, dir+"/"))
		}
		return nil
	})
	if got := strings.Join(left, " "); got != "agent/images/mine notes server/images server/monday.snap" {
		t.Errorf("left: %s", got)
	}
}

func TestDataThatWasMovedAsideIsKeptAndReported(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "server.old")
	membership := join.Membership{Name: "s", ClusterID: "c", GossipKey: []byte("k")}
	if err := errors.Join(membership.Save(filepath.Join(dir, "server")), membership.Save(old)); err != nil {
		t.Fatal(err)
	}
	machine, err := Find(t.Context(), dir, "")
	if err != nil {
		t.Fatal(err)
	}
	left, ok := errors.AsType[*LeftError](machine.removeData(Options{}))
	if !ok || !slices.Equal(left.Paths, []string{old}) {
		t.Errorf("reported %v, want %s", left, old)
	}
	if _, err := join.LoadMembership(old); err != nil {
		t.Error(err)
	}
}

// TestOthersMembership finds no member where another program has a file of that name.
func TestOthersMembership(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, identityFile), []byte(`{"members": ["ann"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if machine, err := Find(t.Context(), dir, ""); err != nil || !machine.Empty() {
		t.Errorf("found %+v, %v", machine, err)
	}
	// A member's that was damaged is known by the cluster's CA.
	if err := errors.Join(os.Mkdir(join.PKIDir(dir), 0o700), os.WriteFile(filepath.Join(join.PKIDir(dir), "ca.crt"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if machine, err := Find(t.Context(), dir, ""); err != nil || len(machine.Members) != 1 {
		t.Errorf("found %+v, %v", machine, err)
	}
}

// TestFailedStep keeps the data, by which the next run finds the rest.
func TestFailedStep(t *testing.T) {
	dir := t.TempDir()
	if err := (join.Membership{Name: "n", ClusterID: "c", GossipKey: []byte("k")}).Save(filepath.Join(dir, "agent")); err != nil {
		t.Fatal(err)
	}
	m := Machine{DataDir: dir, Members: []Member{{Kind: Node, Dir: filepath.Join(dir, "agent")}}, Node: &node.Leftovers{DataDir: filepath.Join(dir, "agent")}}
	steps := m.Plan(Options{})
	steps = []Step{{What: "fails", Do: func(context.Context) error { return errors.New("busy") }}, steps[len(steps)-1]}
	if err := m.Run(t.Context(), io.Discard, steps); err == nil {
		t.Error("no error")
	}
	if _, err := os.Stat(filepath.Join(dir, "agent", identityFile)); err != nil {
		t.Errorf("the data is gone: %v", err)
	}
}

// Deleting the Node detaches its CSI volumes, so every step that stops their use must have succeeded.
func TestNodeIsDeletedAfterItsPods(t *testing.T) {
	m := Machine{Node: &node.Leftovers{}}
	for failing := range 4 {
		var done []string
		steps := m.Plan(Options{Stopped: []Step{{What: "delete Node"}}})
		for i := range steps {
			steps[i].Do = func(context.Context) error {
				done = append(done, steps[i].What)
				if i == failing {
					return errors.New("busy")
				}
				return nil
			}
		}
		_ = m.Run(t.Context(), io.Discard, steps)
		if at := slices.Index(done, "delete Node"); (failing < 3 && at != -1) || (failing == 3 && at != 3) {
			t.Errorf("step %d failed, and these ran: %q", failing, done)
		}
	}
}

// TestServiceThatKeepsRunning has the reason why it does, and not only that the data are in use.
func TestServiceThatKeepsRunning(t *testing.T) {
	dir := t.TempDir()
	release, err := lock.Take(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	m := Machine{DataDir: dir, Members: []Member{{Kind: Node, Dir: dir}}}
	err = m.Run(t.Context(), io.Discard, []Step{
		{What: "stops", Do: func(context.Context) error { return errors.New("access denied") }, stops: true},
		{What: "removes", Do: func(context.Context) error { t.Error("removed what is in use"); return nil }},
	})
	if err == nil || !strings.Contains(err.Error(), "access denied") || !strings.Contains(err.Error(), "in use") {
		t.Errorf("got %v", err)
	}
}

// TestInstalled asks systemd for the package's services, and only where it runs.
func TestInstalled(t *testing.T) {
	root := t.TempDir()
	for _, step := range []struct {
		path string
		want []string
	}{
		{"usr/lib/systemd/system/muster-agent.service", nil},
		{"run/systemd/system/x", []string{"muster-agent.service"}},
		{"etc/systemd/system/muster.service", []string{"muster.service", "muster-agent.service"}},
		{"etc/systemd/system/muster-backup.service", []string{"muster.service", "muster-agent.service"}},
	} {
		path := filepath.Join(root, step.path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := installed(root); !slices.Equal(got, step.want) {
			t.Errorf("with %s: %q, want %q", step.path, got, step.want)
		}
	}
}

// TestVolumesStay leaves the data of persistent volumes unless it is to go, and says so.
func TestVolumesStay(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		dir := t.TempDir()
		member := filepath.Join(dir, "agent")
		if err := (join.Membership{Name: "n", ClusterID: "c", GossipKey: []byte("k")}).Save(member); err != nil {
			t.Fatal(err)
		}
		volumes := filepath.Join(member, "agent", "volumes")
		if err := errors.Join(os.MkdirAll(filepath.Join(volumes, "pvc-1"), 0o755), os.MkdirAll(filepath.Join(volumes, "pvc-empty"), 0o755),
			os.WriteFile(filepath.Join(volumes, "pvc-1", "file"), nil, 0o600), os.WriteFile(filepath.Join(member, "agent", "other"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		for _, temporary := range []string{".captures/copy", ".new-import"} {
			if err := os.MkdirAll(filepath.Join(volumes, temporary), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		machine, err := Find(t.Context(), dir, "")
		if err != nil || len(machine.Volumes) != 1 {
			t.Fatalf("found %+v, %v", machine, err)
		}
		options := Options{Volumes: deleted}
		if said := strings.Join(machine.Consequences(options), "\n"); !strings.Contains(said, "1 persistent volume has data here") || strings.Contains(said, "will be deleted") != deleted {
			t.Errorf("said %s", said)
		}
		machine.Volumes = append(machine.Volumes, ".copies/pvc-2", ".diverged/pvc-3")
		if said := machine.VolumesStay(deleted)[0]; !strings.Contains(said, "volumes (1)") || !strings.Contains(said, "copies (2)") {
			t.Errorf("said %s", said)
		}
		machine.Volumes = nil // as if a pod had written to it only since
		if err := machine.removeData(options); deleted != (err == nil) {
			t.Errorf("deleted %t: %v", deleted, err)
		}
		if hidden, _ := filepath.Glob(filepath.Join(volumes, ".*")); len(hidden) > 0 {
			t.Errorf("deleted %t: temporary copies stay: %v", deleted, hidden)
		}
		_, err = os.Stat(filepath.Join(volumes, "pvc-1", "file"))
		_, otherErr := os.Stat(filepath.Join(member, "agent", "other"))
		if deleted != errors.Is(err, os.ErrNotExist) || !errors.Is(otherErr, os.ErrNotExist) {
			t.Errorf("deleted %t: the volume's file %v, the other %v", deleted, err, otherErr)
		}
	}
}

func TestNoCommandIsSuggestedForANodeWithoutAName(t *testing.T) {
	if said := strings.Join(Machine{Members: []Member{{Kind: Node}}}.Consequences(Options{}), "\n"); strings.Contains(said, "delete node") {
		t.Errorf("said %s", said)
	}
}

func TestImageArchivesAreKept(t *testing.T) {
	for file, kept := range map[string]bool{"app.tar.zst": true, "blobs": false} {
		m := Member{Kind: Server, Dir: t.TempDir()}
		path := filepath.Join(m.Dir, "images", file)
		if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		left, err := m.remove("")
		if _, gone := os.Stat(path); err != nil || (gone == nil) != kept || (len(left) == 1) != kept {
			t.Errorf("%s: left %v, %v, %v", file, left, gone, err)
		}
	}
}
