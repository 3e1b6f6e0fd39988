package upgrader

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/cmd/muster/internal/reexec/standby"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestStandbyLastsUntilTheWatchNeedsTheUpgrader(t *testing.T) {
	const quiet = 10 * time.Minute
	for name, afterwards := range map[string]func() (string, error){
		"change":  func() (string, error) { return "order", nil },
		"failure": func() (string, error) { return "", errors.New("no quorum") },
		"hang":    func() (string, error) { time.Sleep(time.Hour); return "", nil },
	} {
		randtest.Bubble(t, func(t *testing.T) {
			member, upgrader := net.Pipe()
			begin := time.Now()
			go func() {
				defer upgrader.Close()
				standby.Wait(upgrader)
				if waited := time.Since(begin); waited < quiet || waited > quiet+standby.Silence {
					t.Errorf("a %s after %v ended the standby after %v", name, quiet, waited)
				}
			}()
			defer member.Close()
			beatUntilChange(t.Context(), member, func() (string, error) {
				if time.Since(begin) < quiet {
					return "", nil
				}
				return afterwards()
			})
		})
	}
}

func TestNoStandbyWhileInstalling(t *testing.T) {
	l, self := layout.Layout{Root: t.TempDir()}, programOf(os.Getpid())
	for _, file := range []string{l.Link(), l.Binary("old"), l.Socket()} {
		must(t, os.MkdirAll(filepath.Dir(file), 0o755))
	}
	member, err := net.ListenUnix("unix", &net.UnixAddr{Name: l.Socket()})
	must(t, err, os.Symlink(self, l.Link()), os.Symlink(self, l.Upgrader()))
	defer member.Close()
	go func() {
		for conn, err := member.Accept(); err == nil; conn, err = member.Accept() {
			_, _ = conn.Write([]byte{0})
			_ = conn.Close()
		}
	}()
	for _, want := range []bool{true, false} {
		watch := (&upgrader{Layout: l}).requestWatch()
		if watch != nil {
			must(t, watch.Close())
		}
		if (watch != nil) != want {
			t.Errorf("installing: %t, standing by: %t", l.Installing(), watch != nil)
		}
		must(t, os.WriteFile(l.Binary("old")+".kept", nil, 0o600))
	}
}
