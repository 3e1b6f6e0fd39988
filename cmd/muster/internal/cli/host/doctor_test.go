package host

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
)

func TestDoctor(t *testing.T) {
	bad := []doctor.Finding{
		{Check: "clock", Status: doctor.OK, Detail: "It is right."},
		{Check: "ports", Status: doctor.Failed, Detail: "Port 6443 is taken.", Remedy: "Stop it.\nOr move."},
	}
	run := func(findings []doctor.Finding, args ...string) (string, error) {
		var out bytes.Buffer
		c := doctorCommand(func(context.Context, doctor.Config) []doctor.Finding { return findings })
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs(append([]string{}, args...)) // For nil, cobra reads the arguments of the test binary.
		c.SilenceErrors, c.SilenceUsage = true, true
		err := c.ExecuteContext(t.Context())
		return out.String(), err
	}
	out, err := run(bad)
	want := `CHECK   STATUS   DETAIL
clock   ok       It is right.
ports   failed   Port 6443 is taken.
                 Stop it.
                 Or move.
`
	if out != want || err == nil || !strings.Contains(err.Error(), "1 of 2 checks failed") {
		t.Errorf("%v\n%s", err, out)
	}
	out, err = run(bad, "-o", "json")
	var got []doctor.Finding
	if parsed := json.Unmarshal([]byte(out), &got); parsed != nil || err == nil || !slices.Equal(got, bad) {
		t.Errorf("%v, %v\n%s", parsed, err, out)
	}
	if out, err := run([]doctor.Finding{bad[0], {Check: "disk speed", Status: doctor.Warning}}); err != nil {
		t.Errorf("a warning: %v\n%s", err, out)
	}
}

// A node with a custom containerd socket is checked at that socket.
func TestDoctorUsesNodeContainerdSocket(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "machine.json"), []byte(`{"containerd": "/srv/its.sock"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"/srv/its.sock":                   {"--data-dir", dir},
		"/named.sock":                     {"--data-dir", dir, "--containerd", "/named.sock"},
		"/run/containerd/containerd.sock": {"--data-dir", t.TempDir()},
	} {
		var got string
		c := doctorCommand(func(_ context.Context, config doctor.Config) []doctor.Finding { got = config.Containerd; return nil })
		c.SetOut(&bytes.Buffer{})
		c.SetArgs(args)
		if err := c.ExecuteContext(t.Context()); err != nil || got != want {
			t.Errorf("%v: asks %s, want %s (%v)", args, got, want, err)
		}
	}
}
