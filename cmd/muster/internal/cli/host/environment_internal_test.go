package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// startWith reviews a file in a process to which systemd has passed the variables in passed.
func startWith(t *testing.T, content string, passed map[string]string) error {
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy", "GOMEMLIMIT", "A"} {
		t.Setenv(name, passed[name])
		if passed[name] == "" {
			_ = os.Unsetenv(name)
		}
	}
	path := filepath.Join(t.TempDir(), "environment")
	err := os.WriteFile(path, []byte(content), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	var r review
	r.completeEnvironment(path)
	return errors.Join(r.mistakes...)
}

func asUTF16(ascii string) string { return strings.Join(strings.Split(ascii, ""), "\x00") + "\x00" }

func TestEnvironmentAsSaved(t *testing.T) {
	const saved = "HTTPS_PROXY='http://u:pa$s@p:3128'\r\n\r\n# note\r\nNO_PROXY=old\r\nNO_PROXY=\"a, b\"\r\n"
	for _, content := range []string{
		"\ufeff" + saved, "\xff\xfe" + asUTF16(saved), "# caf\xe9\n" + saved,
		"\xff\xfe" + asUTF16("HTTPS_PROXY=http://u:pa$s@p:3128\r\nNO_PROXY=a, b \r\n"),
		"export\tHTTPS_PROXY='http://u:pa$s@p:3128' # office\nexport HTTPS_PROXY\nexport NO_PROXY='a, b'",
		"export HTTPS_PROXY='http://u:pa$s@p:3128' \n\texport NO_PROXY=\"a, b\"",
	} {
		err := startWith(t, content, nil)
		if err != nil || os.Getenv("HTTPS_PROXY") != "http://u:pa$s@p:3128" || os.Getenv("NO_PROXY") != "a, b" {
			t.Errorf("%q: %q, %q, %v", content, os.Getenv("HTTPS_PROXY"), os.Getenv("NO_PROXY"), err)
		}
	}
}

func TestEnvironmentLeavesToSystemdWhatItReads(t *testing.T) {
	const content = "; note\nA=unset by the unit\nB=\"one\n two\"\nNO_PROXY=a,\\\n  b\nexport HTTP_PROXY=http://file\n"
	err := startWith(t, content, map[string]string{"NO_PROXY": "a,  b", "HTTP_PROXY": "http://drop-in"})
	if err != nil || os.Getenv("A") != "" || os.Getenv("HTTP_PROXY") != "http://drop-in" {
		t.Errorf("%q, %q, %v", os.Getenv("A"), os.Getenv("HTTP_PROXY"), err)
	}
}

func TestEnvironmentUsesTheLastLine(t *testing.T) {
	for content, passed := range map[string]string{"A=old\nexport A=new": "old", "export A=old\nA=new": "new", "A=1\nexport A=2\nA=new": "new"} {
		err := startWith(t, content, map[string]string{"A": passed})
		if err != nil || os.Getenv("A") != "new" {
			t.Errorf("%q: %q, %v", content, os.Getenv("A"), err)
		}
	}
}

func TestEnvironmentReportsLinesWithoutEffect(t *testing.T) {
	for _, line := range []string{
		"A: secret", "set A=secret", "```sh", asUTF16("A=secret"), "export GOMEMLIMIT=2GiB", `Environment="A=secret"`,
		"export A=secret B=2", "export A=$secret", `export A="$(cat secret)"`, "export A=secret # note", `export A="secret`,
	} {
		got := fmt.Sprint(startWith(t, "B='1\n2'\n"+line+"\n", nil))
		if !strings.Contains(got, "environment:3: the line has no effect") || strings.Contains(got, "secret") || os.Getenv("A") != "" {
			t.Errorf("%q: %s", line, got)
		}
	}
}

func TestEnvironmentReportsShellSyntaxInProxySettings(t *testing.T) {
	for _, value := range []string{"http://secret@p:3128 # office", "http://secret@$HOST", "“http://secret@p”", "http://secret@p;", "http://secret@p NO_PROXY=a"} {
		got := fmt.Sprint(startWith(t, "HTTPS_PROXY="+value+"\n", map[string]string{"HTTPS_PROXY": value}))
		if !strings.Contains(got, "HTTPS_PROXY contains") || strings.Contains(got, "secret") {
			t.Errorf("%q: %s", value, got)
		}
	}
}

func TestEnvironmentWithAComment(t *testing.T) {
	err := startWith(t, "A=\"pa$s\" # backups\n", map[string]string{"A": "pa$s# backups"})
	if err != nil || os.Getenv("A") != "pa$s" {
		t.Errorf("after a quoted value: %q, %v", os.Getenv("A"), err)
	}
	err = startWith(t, "B='1 # 2'\nC=1#2\nA=secret # backups\n", map[string]string{"A": "secret # backups"})
	got := fmt.Sprint(err)
	if !strings.Contains(got, "environment:3: the text after #") || strings.Contains(got, "secret") || strings.Contains(got, "\n") {
		t.Errorf("after an unquoted value: %s", got)
	}
}
