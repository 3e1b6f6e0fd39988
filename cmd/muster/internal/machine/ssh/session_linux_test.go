package ssh_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/testing/poll"
)

// open returns a session in a temporary directory, with a noisy login and the given script in place of sudo.
func open(t *testing.T, sudo string) *ssh.Session {
	t.Helper()
	dir := t.TempDir()
	programs := map[string]string{"ssh": "printf 'Welcome'; echo warning >&2; exec sh", "id": "echo ${FAKE_UID:-1000}", "sudo": sudo}
	for name, script := range programs {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Chdir(dir)
	session, err := ssh.Client{Stderr: io.Discard}.Open(t.Context(), "first")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	return session
}

func TestQuerySeparatesOutputFromMessages(t *testing.T) {
	session := open(t, "")
	out, err := session.Query(t.Context(), "echo warning >&2; cat; printf result")
	if err != nil || string(out) != "result" {
		t.Errorf("got %q, %v", out, err)
	}
	_, err = session.Query(t.Context(), `echo secret; printf '\033[2Jbad' >&2; exit 3`)
	if !ssh.HasFailed(err) || err.Error() != `\x1b[2Jbad` {
		t.Errorf("got %q", err)
	}
	_, err = session.Query(t.Context(), "yes 0123456789012345678901234567890123456789")
	if !errors.Is(err, ssh.ErrClosed) {
		t.Errorf("endless output: %v", err)
	}
}

func TestUploadNeverRunsItsContent(t *testing.T) {
	session := open(t, "")
	content := bytes.Repeat([]byte("\x00\xff\r\nexit\n"), 50000)
	if err := session.Upload(t.Context(), "/dev/full", content); !ssh.HasFailed(err) {
		t.Fatalf("full disk: %v", err)
	}
	if err := session.Upload(t.Context(), "a file", content); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile("a file")
	if err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

func TestRunOutlivesTheConnection(t *testing.T) {
	session := open(t, "")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	script := "echo started; until [ -e cut ]; do sleep 0.01; done; seq 100000 && : >finished"
	if err := session.Run(ctx, script, func(string) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if err := os.WriteFile("cut", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := poll.Until(t.Context(), func() error { return os.Remove("finished") }); err != nil {
		t.Fatal(err)
	}
}

func TestBecomeRoot(t *testing.T) {
	const password = `exit # it's $secret`
	const asks = `[ "$1" = -S ] && read -r typed && [ "$typed" = "exit # it's \$secret" ] || exit 1; `
	const runs = `while [ "$1" != sh ]; do shift; done; FAKE_UID=0 exec "$@"`
	for name, sudo := range map[string]string{"no password": runs, "password": asks + runs, "cached": `[ "$1" = -S ] || exit 1; ` + runs} {
		t.Run(name, func(t *testing.T) {
			session := open(t, sudo)
			if err := session.BecomeRoot(t.Context(), func() (string, error) { return password, nil }); err != nil {
				t.Fatal(err)
			}
			out, err := session.Query(t.Context(), "id -u")
			if err != nil || string(out) != "0" {
				t.Errorf("got %q, %v", out, err)
			}
		})
	}
	err := open(t, asks+runs).BecomeRoot(t.Context(), func() (string, error) { return "mistyped", nil })
	if !ssh.HasFailed(err) || strings.Contains(err.Error(), "mistyped") {
		t.Errorf("wrong password: %v", err)
	}
}
