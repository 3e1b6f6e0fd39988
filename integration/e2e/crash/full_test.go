//go:build e2e

package crash_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// A user whose cluster's disk is full is told so, and what to do; reads and a watch
// go on, and writes when there is room.
func TestFullDiskByKubectl(t *testing.T) {
	m := newMachine(t)
	disk := filepath.Join(m.dir, "disk")
	if err := os.Mkdir(disk, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("crash", disk, "tmpfs", 0, "size=320m"); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) }()
	dir := filepath.Join(disk, "server")
	kubectl := func(args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
		defer cancel()
		all := append([]string{"--net=/run/netns/" + m.namespace, "--", harness.OwnKubectl(), "--kubeconfig", filepath.Join(dir, "kubeconfig")}, args...)
		out, err := exec.CommandContext(ctx, "nsenter", all...).CombinedOutput()
		return string(out), err
	}
	m.runs(dir, func() {
		if out, err := kubectl("create", "configmap", "before"); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		ballast := filepath.Join(disk, "ballast")
		if out, err := exec.Command("fallocate", "-l", "200M", ballast).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		large := filepath.Join(t.TempDir(), "large")
		harness.Must(t, os.WriteFile(large, []byte(strings.Repeat("x", 100<<10)), 0o600))
		refused := ""
		poll.NoError(t, func() error {
			refused, _ = kubectl("create", "configmap", "refused"+strconv.Itoa(rand.Int()), "--from-file", large)
			if !strings.Contains(refused, "disk is full") {
				return fmt.Errorf("a write is not refused for want of room: %s", refused)
			}
			return nil
		})
		t.Log(refused)
		if !strings.Contains(refused, "free space there") {
			t.Errorf("it does not say what to do: %s", refused)
		}
		if out, err := kubectl("get", "configmap", "before"); err != nil {
			t.Errorf("get: %v\n%s", err, out)
		}
		poll.True(t, "a watch shows the ConfigMap", func() bool {
			out, _ := kubectl("get", "configmap", "before", "--watch", "--request-timeout=2s", "-o", "name")
			return strings.Contains(out, "configmap/before")
		})
		if out, err := m.muster("member", "--kubeconfig", filepath.Join(dir, "kubeconfig")); err != nil || !strings.Contains(out, "disk-full") {
			t.Errorf("members: %v\n%s", err, out)
		}
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		poll.NoError(t, func() error {
			_, err := kubectl("create", "configmap", "after", "--from-file", large)
			return err
		})
	})
}
