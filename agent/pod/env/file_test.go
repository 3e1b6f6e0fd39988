package env

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
)

func TestLookUpEnv(t *testing.T) {
	for text, want := range map[string]string{
		"A='1'\nA='2'": "1",
		"# A='1'\n\n  \tA='$x \\n \"' # comment\r\n": `$x \n "`,
		"B='\nA='\nA='x\r\n y'\n":                    "x\n y",
		"A= '1'\n":                                   "",
		"B='1'\n":                                    "",
		"A='1'\nnot read":                            "1",
		"B='\n'\nA":                                  "line 3: expected KEY='value', without spaces before '='",
		"A ='1'":                                     "line 1: expected KEY='value', without spaces before '='",
		"A=secret":                                   "line 1: the value must be enclosed in single quotes",
		"\nA='1\n":                                   "line 2: the single quote is not closed",
		"A='1' 2":                                    "line 1: only a comment may follow the closing quote",
		"A='\x00'":                                   "line 1: the value contains a NUL byte",
	} {
		got, err := lookUpEnv(text, "A")
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestEnvFilesAreBoundedAndStayInTheirVolume(t *testing.T) {
	outer := t.TempDir()
	dir := filepath.Join(outer, "volume")
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(
		os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(outer, "host"), []byte("A='host'"), 0o600),
		os.WriteFile(in("env"), []byte("A='1'"), 0o600), os.WriteFile(in("other"), []byte("B='1'"), 0o600),
		os.WriteFile(in("large"), []byte("A='1'\n"+strings.Repeat("#", maxEnvFile)), 0o600), unix.Mkfifo(in("fifo"), 0o600),
		os.Symlink("/env", in("inside")), os.Symlink("../host", in("up")), os.Symlink(filepath.Join(outer, "host"), in("absolute")),
	); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"env": "", "inside": "", "up": "no such file", "absolute": "no such file", "fifo": "not a regular file",
		"large": "larger than 1 MiB", "other": `key "A" not found`,
	} {
		value, _, err := fileValue(dir, &corev1.FileKeySelector{VolumeName: "v", Path: path, Key: "A"}, &Variables{})
		if (want == "" && value != "1") || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("%s: got %q, %v, want %q", path, value, err, want)
		}
	}
	optional := &corev1.FileKeySelector{VolumeName: "v", Path: "other", Key: "A", Optional: new(true)}
	if _, present, err := fileValue(dir, optional, &Variables{}); present || err != nil {
		t.Errorf("an optional key: %v, %v", present, err)
	}
	if _, _, err := fileValue(dir, optional, &Variables{read: maxEnvFileReads + 1}); err == nil {
		t.Error("the total of all reads has no limit")
	}
}
