//go:build root

package uninstall

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/membership/join"
)

// TestDiskOfTheLog keeps a disk that the user has mounted for a part of the data, and says so.
func TestDiskOfTheLog(t *testing.T) {
	dir := t.TempDir()
	if err := (join.Membership{Name: "s", ClusterID: "c", GossipKey: []byte("k")}).Save(dir); err != nil {
		t.Fatal(err)
	}
	disk := filepath.Join(dir, "raft")
	if err := os.Mkdir(disk, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("disk", disk, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Unmount(disk, unix.MNT_DETACH) }()
	file := filepath.Join(disk, "log")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	m := Machine{DataDir: dir, Members: []Member{{Kind: Server, Dir: dir}}}
	var said strings.Builder
	if err := m.Run(t.Context(), &said, m.Plan(Options{})); err != nil || !strings.Contains(said.String(), disk) {
		t.Errorf("%v: %s", err, said.String())
	}
	if _, err := os.Stat(file); err != nil {
		t.Errorf("what is on the disk: %v", err)
	}
}
