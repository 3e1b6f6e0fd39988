package harness

import (
	"os"
	"testing"
)

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// MustRun returns both streams of a command that must succeed. Like the other commands in this
// file, the command runs with t.Context, so a cleanup cannot use it.
func MustRun(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := Run(t.Context(), "", name, args...)
	Must(t, err)
	return out
}

// MustOutput returns the standard output of a command that must succeed.
func MustOutput(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := Output(t.Context(), name, args...)
	Must(t, err)
	return out
}

// MustDev is like Dev, but ends the test if the command fails.
func (c *Cluster) MustDev(t testing.TB, verb string, args ...string) string {
	t.Helper()
	out, err := c.Dev(t.Context(), verb, args...)
	Must(t, err)
	return out
}

// MustExec is like Exec, but ends the test if the command fails.
func (c *Cluster) MustExec(t testing.TB, member string, command ...string) string {
	t.Helper()
	out, err := c.Exec(t.Context(), member, command...)
	Must(t, err)
	return out
}

// MustKubectl runs OwnKubectl as the administrator, and returns both streams. The command must succeed.
func (c *Cluster) MustKubectl(t testing.TB, args ...string) string {
	t.Helper()
	return c.PipeToKubectl(t, "", args...)
}

// PipeToKubectl is MustKubectl with standard input.
func (c *Cluster) PipeToKubectl(t testing.TB, stdin string, args ...string) string {
	t.Helper()
	out, err := c.Kubectl(t.Context(), OwnKubectl(), stdin, args...)
	Must(t, err)
	return out
}

// ReadFile returns the content of a file, or ends the test.
func ReadFile(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	Must(t, err)
	return string(content)
}

// WriteFile writes a file, or ends the test. A new file has mode 0600.
func WriteFile(t testing.TB, path, content string) {
	t.Helper()
	Must(t, os.WriteFile(path, []byte(content), 0o600))
}
