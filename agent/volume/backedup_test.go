package volume_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/poddata"
)

func guardOf(node *corev1.Node) volume.BackedUp {
	return volume.BackedUp{
		Node: func(context.Context, bool) (*corev1.Node, error) { return node, nil },
		Store: func(_ context.Context, _ *corev1.Node, all []poddata.Expected) error {
			poddata.SetExpected(&node.ObjectMeta, all)
			return nil
		},
	}
}

func TestBackedUpHostPathIsGuarded(t *testing.T) {
	node := new(corev1.Node)
	guard := guardOf(node)
	dir := filepath.Join(t.TempDir(), "db")
	rows := filepath.Join(dir, "rows")
	create := func() error {
		time.Sleep(20 * time.Millisecond) // Birth times have the resolution of the kernel's tick.
		return os.Mkdir(dir, 0o700)
	}
	fill := func() error { return os.WriteFile(rows, nil, 0o600) }
	for _, step := range []struct {
		name string
		do   func() error
		lost bool
	}{
		{"empty from the start", create, false},
		{"missing without ever having data", func() error { return os.Remove(dir) }, false},
		{"filled", func() error { return errors.Join(create(), fill()) }, false},
		{"emptied by its application", func() error { return os.Remove(rows) }, false},
		{"missing", func() error { return os.Remove(dir) }, true},
		{"created again", create, true},
		{"restored", fill, false},
		{"emptied after the restore", func() error { return os.Remove(rows) }, false},
		{"replaced", func() error { return errors.Join(os.Remove(dir), create()) }, true},
		{"accepted", func() error { poddata.Forget(&node.ObjectMeta, dir); return nil }, false},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		mount := guard.Check(t.Context(), poddata.Location{Kind: poddata.HostPath, Path: dir})
		backup := guard.Admit(t.Context(), dir)
		for _, err := range []error{mount, backup} {
			lost := finding.First(finding.In(err)).Code == finding.HostPathLost
			if lost != step.lost || (err != nil) != step.lost {
				t.Errorf("%s: the pod gets %v, and the backup %v", step.name, mount, backup)
			}
		}
	}
}

func TestOnlyUsersOfALostHostPathWait(t *testing.T) {
	node := new(corev1.Node)
	dir := t.TempDir()
	poddata.SetExpected(&node.ObjectMeta, []poddata.Expected{{Path: dir + "/db"}})
	for mount, waits := range map[poddata.Location]bool{
		{Path: dir + "/db/wal"}:              true,
		{Path: dir, Writable: true}:          true,
		{Path: dir}:                          false,
		{Path: "/", Writable: true}:          false,
		{Path: dir + "/db2", Writable: true}: false,
	} {
		mount.Kind = poddata.HostPath
		if err := guardOf(node).Check(t.Context(), mount); (err != nil) != waits {
			t.Errorf("%+v: %v", mount, err)
		}
	}
}
