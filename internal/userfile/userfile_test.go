package userfile_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/userfile"
)

func utf16(ascii string) string {
	return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
}

func TestDecodeRejectsMixedEncodings(t *testing.T) {
	for _, raw := range []string{utf16("a: b\n") + "join: x\n", utf16("a: b\n") + "join: xy\n", "a: b\n" + utf16("c: d\n")} {
		if _, err := userfile.Decode([]byte(raw), "f"); !strings.Contains(fmt.Sprint(err), "f:2: the file mixes UTF-8 and UTF-16") {
			t.Errorf("%q: %v", raw, err)
		}
	}
}

func TestEnvironmentAsTyped(t *testing.T) {
	const clean = "HTTPS_PROXY=http://u:pa$s@p:3128\nNO_PROXY=a,b\n"
	want := map[string]string{"HTTPS_PROXY": "http://u:pa$s@p:3128", "NO_PROXY": "a,b"}
	for _, text := range []string{
		clean, "\ufeff" + clean, utf16(strings.ReplaceAll(clean, "\n", "\r\n")), "# caf\xe9\n; note\n" + clean + "export NO_PROXY",
		"export HTTPS_PROXY='http://u:pa$s@p:3128' # office\n\texport\u00a0NO_PROXY = \"a, b\";",
		"HTTPS_PROXY=“http://u:pa$s@p:3128”\u200b # office\nNO_PROXY=$NO_PROXY,a\nNO_PROXY=${NO_PROXY},\\\nb\n",
	} {
		e := userfile.ParseEnvironment([]byte(text), "f")
		if !maps.Equal(e.Values, want) || len(e.Mistakes)+len(e.Warnings) > 0 {
			t.Errorf("%q: %+v", text, e)
		}
	}
}

func TestEnvironmentKeepsOtherValuesAsSystemdReadsThem(t *testing.T) {
	for source, want := range map[string]string{
		`a #b`: "a #b", `$HOME`: "$HOME", `“a”`: "“a”", `a"b"`: `a"b"`, `"a\"\n" 'b\'`: `a"\nb\`, "\"a\nB=c\"": "a\nB=c", ` a\  `: "a ", "": "",
	} {
		e := userfile.ParseEnvironment([]byte("SECRET="+source+"\n"), "f")
		if !maps.Equal(e.Values, map[string]string{"SECRET": want}) || len(e.Mistakes) > 0 {
			t.Errorf("%q: %+v", source, e)
		}
	}
}

func TestEnvironmentMistakes(t *testing.T) {
	for line, want := range map[string]string{
		"HTTPS_PROXY: http://secret@p":       "expected NAME=VALUE",
		"HTTPS_PROXY=\"http://secret@p":      "not closed",
		"Https_Proxy=http://secret@p":        "write HTTPS_PROXY",
		"HTTPS_PROXY=http://secret@a–b":      "typographic dash",
		"HTTPS_PROXY=http://secret@$HOST":    "cannot be expanded",
		"NO_PROXY=a;b":                       "with commas",
		"Environment=\"HTTPS_PROXY=secret\"": "unit file",
		"A=secret\xe9":                       "UTF-8",
		"A=secret # note":                    "single quotes",
		"```sh":                              "code fence",
	} {
		e := userfile.ParseEnvironment([]byte("B='1\n2'\n"+line+"\n"), "f")
		got := fmt.Sprint(errors.Join(append(e.Mistakes, e.Warnings...)...))
		if !strings.HasPrefix(got, "f:3: ") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q: %s", line, got)
		}
	}
}

// systemd ignores these lines, so a misread one would break a machine that worked.
func TestExportHasTheMeaningOfAShellOrNoEffect(t *testing.T) {
	for line, want := range map[string]string{
		"GOMEMLIMIT=2GiB # note": "2GiB", "A=a;": "a", "A='$a #b'": "$a #b", `A="a \$b"`: "a $b", `A=a\ b`: "a b", "A=a#b": "a#b",
		"A=1 B=2": "", `A="1" B="2"`: "", "A=$B": "", `A="$(cat key)"`: "", "A=“a”": "",
		"HTTPS_PROXY=http://$HOST": "", "http_proxy=http://u:p@a https_proxy=http://u:p@b": "",
	} {
		name, _, _ := strings.Cut(line, "=")
		e := userfile.ParseEnvironment([]byte("export "+line+"\n"), "f")
		missing := e.Missing(func(string) (string, bool) { return "", false })
		if missing[name] != want || (len(e.Mistakes) > 0) != (want == "") || len(e.Warnings) > 0 {
			t.Errorf("%q: %+v", line, e)
		}
	}
}

func TestMissingKeepsTheValuesOfOtherSources(t *testing.T) {
	file := userfile.ParseEnvironment([]byte("export A=1\nUNSET_BY_THE_UNIT=1\nB=2\nNO_PROXY=a # note\n"), "f")
	process := map[string]string{"B": "from a drop-in", "NO_PROXY": "a # note"}
	lookup := func(name string) (string, bool) { value, ok := process[name]; return value, ok }
	missing := file.Missing(lookup)
	if !maps.Equal(missing, map[string]string{"A": "1", "NO_PROXY": "a"}) {
		t.Errorf("missing: %v", missing)
	}
	if maps.Copy(process, missing); len(file.Missing(lookup)) > 0 {
		t.Error("the process would execute itself forever")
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
		if !strings.Contains(fmt.Sprint(err), want) || err == nil && len(into.Users) != 1 {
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
