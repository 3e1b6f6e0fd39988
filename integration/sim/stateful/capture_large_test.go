package stateful_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

// enlarge makes the database's volume too large for a fast copy. The new file has 1 GiB of blocks, but nothing to read.
func (s *shop) enlarge() {
	f := must(os.Create(filepath.Join(filepath.Dir(*s.file.Load()), "large")))
	defer f.Close()
	clone := must(os.Create(f.Name() + "-clone"))
	defer clone.Close()
	if unix.IoctlFileClone(int(clone.Fd()), int(f.Fd())) == nil {
		s.t.Skip("with reflinks, the size does not matter")
	}
	s.check(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, 1<<30))
}

func TestALargeVolumeIsBackedUpBeforeAnUpdate(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		s.run("", "backup", "now")
		s.write("before the update")
		s.enlarge()
		s.expectText(s.applyShop("shop", s.manifestsWith(2)), "captured in a backup, which only administrators can restore; `muster restore shop --at revision/1 -n shop`")
		s.expectCaptured("shop", "")
		s.write("migrated")
		s.run("", "backup", "now") // The destination keeps one backup.
		s.expectText(s.run("", "restore", "shop", "--list"), "Before revision 2")
		s.expectText(s.run("", "restore", "/srv/files", "--list"), "Before revision 2 of application shop")
		if listed := s.run("", "backup", "list"); strings.Contains(listed, "_update") {
			s.t.Errorf("the restore point is among the cluster's backups:\n%s", listed)
		}
		s.expectText(s.update("", "restore", "shop", "--at", "revision/1", "--yes"), "Deploy revision 1 in place of revision 2")
		s.expect("before the update", 1)
	})
}

func TestALargeVolumeWithoutBackupsIsCopied(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		excluded := map[string]any{"metadata": map[string]any{"annotations": map[string]string{localvolume.AnnotationBackup: "false"}}}
		must(sdk.MergePatch[*corev1.PersistentVolume](s.ctx, s.Client, "", s.volume().Name, "", excluded))
		s.enlarge()
		s.expectText(s.applyShop("shop", s.manifestsWith(2)), "the data is captured; ")
		s.expectCaptured("shop", "1:first")
	})
}
