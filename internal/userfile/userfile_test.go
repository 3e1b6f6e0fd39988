package userfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/userfile"
)

func utf16(ascii string) string {
	return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
}

func TestDecodeRejectsOtherEncodings(t *testing.T) {
	for raw, want := range map[string]string{
		utf16("a: b\n") + "join: x\n":   "f:2: invalid UTF-16",
		utf16("a: b\n") + "join: xy\n":  "f:2: invalid UTF-16",
		"a: b\n" + utf16("c: d\n"):      "f:2: invalid UTF-8",
		utf16("a: b\n")[2:]:             "f:1: invalid UTF-8",
		"\xff\xfe\x00\x00a\x00\x00\x00": "f:1: invalid UTF-8",
		"\ufeffa: gr\xfcn\n":            "f:1: invalid UTF-8",
	} {
		_, err := userfile.Decode([]byte(raw), "f")
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%q: %v", raw, err)
		}
	}
}

func TestUnmarshal(t *testing.T) {
	for text, want := range map[string]string{
		"---\n# nothing\n---\nusers: [a]\n---\n": "<nil>",
		"on: 1\n\tusers: []":                     "line 2 is indented with a tab",
		"\nuser: [a]":                            `f:2: unknown field "user"`,
		"\nusers\u200b: [a]":                     "line 2 contains an invisible character",
		"\nusers: a":                             "f:2: users must be a list",
		"users: [a]\nusers: [b]":                 "f:2: users is already set",
		"```\nusers: [a]\n```":                   "code fence",
	} {
		var into struct {
			Users []string `json:"users"`
		}
		err := userfile.Unmarshal([]byte(text), "f", &into)
		if !strings.Contains(fmt.Sprint(err), want) || (err == nil && len(into.Users) != 1) {
			t.Errorf("%q: %v, %v", text, into, err)
		}
	}
}

func TestLint(t *testing.T) {
	got := fmt.Sprint(userfile.Lint([]byte("a: \"“kept”\"\nb: [“ann”]\n---\nc: d\n"), "f"))
	if strings.Contains(got, "f:1") || !strings.Contains(got, "f:2: the value contains a typographic quote") || !strings.Contains(got, "f:4: more than one") {
		t.Error(got)
	}
}

func TestPath(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	for typed, want := range map[string]string{
		"~": "/home/ann", "~/b": "/home/ann/b", "$HOME/b": "/home/ann/b", "“${HOME}/b”": "/home/ann/b", "/a b\u200b": "/a b",
		"/a/~/$b": "/a/~/$b", "s3://b/p": "s3://b/p", "": "", "$UNSET_/b": "", "~no-such-user/b": "", "/a–b": "",
	} {
		if got, err := userfile.Path(typed); got != want || (err != nil) != (want == "" && typed != "") {
			t.Errorf("%q: %q, %v", typed, got, err)
		}
	}
}
