package cli_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

// terminal returns a pseudo-terminal on which a line has been typed.
func terminal(t *testing.T, line string) *os.File {
	t.Helper()
	master := succeeds(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))
	t.Cleanup(func() { master.Close() })
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number := succeeds(unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN))
	slave := succeeds(os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0))
	t.Cleanup(func() { slave.Close() })
	succeeds(master.WriteString(line + "\n"))
	return slave
}

func TestReleasedCommandsAskOnTerminal(t *testing.T) {
	startServer(t)
	ends(t, 0, "", "token", "user", "alice")
	ends(t, 0, "", "token", "user", "bob")
	for _, test := range []struct {
		line, answer string
		code         int
		want         string
	}{
		{"image remove app:v1", "n", 1, "removes app:v1 from the built-in registry.\n\nContinue?"},
		{"node revoke n1 --force", "", 1, "deletes its Node and its pods"},
		{"volume import data . --overwrite -n shop", "n", 1, "all data in PVC data in namespace shop"},
		{"token revoke --user alice --quiet", "n", 1, "of the user \"alice\"\n\nContinue?"},
		{"token revoke --user alice", "y", 0, "for alice is revoked"},
		{"token revoke --user bob --yes", "n", 0, "for bob is revoked"},
	} {
		var out bytes.Buffer
		root := cli.Command()
		root.SetIn(terminal(t, test.answer))
		code := cli.Main(root, strings.Fields(test.line), &out, &out)
		declined := strings.Contains(out.String(), "nothing was changed")
		if code != test.code || declined != (code == 1) || !strings.Contains(out.String(), test.want) {
			t.Errorf("muster %s: exit code %d, want %d and %q:\n%s", test.line, code, test.code, test.want, &out)
		}
	}
}

func TestReleasedCommandsDoNotAskIfStandardErrorIsRedirected(t *testing.T) {
	startServer(t)
	ends(t, 0, "", "token", "user", "alice")
	stderr := succeeds(os.Create(t.TempDir() + "/stderr"))
	t.Cleanup(func() { stderr.Close() })
	root := cli.Command()
	root.SetIn(terminal(t, "n"))
	if code := cli.Main(root, strings.Fields("token revoke --user alice"), io.Discard, stderr); code != 0 {
		t.Errorf("exit code %d, want 0:\n%s", code, succeeds(os.ReadFile(stderr.Name())))
	}
}

func TestInsistentCommandsAskOnStandardOutputIfStandardErrorIsRedirected(t *testing.T) {
	stderr := succeeds(os.Create(t.TempDir() + "/stderr"))
	t.Cleanup(func() { stderr.Close() })
	var out bytes.Buffer
	c := new(cobra.Command)
	c.SetContext(t.Context())
	c.SetIn(terminal(t, "n"))
	c.SetOut(&out)
	c.SetErr(stderr)
	confirm := cmdline.ConfirmFlags{TerminalOnly: true, Insist: true}
	if err := confirm.AskAbout(c, "plan"); err == nil || !strings.Contains(out.String(), "Continue?") {
		t.Errorf("error %v, want a declined prompt:\n%s", err, &out)
	}
}
