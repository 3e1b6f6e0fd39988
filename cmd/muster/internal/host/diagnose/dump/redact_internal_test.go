package dump

import (
	"bytes"
	"encoding/base64"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		`pods "web-5d9c7b-x2x4z" not found`:                                     "",
		`deployments.apps "web" is forbidden`:                                   "",
		`desc = "transport: dial tcp 10.0.0.2:6442: connection refused"`:        "",
		"/muster.api.v1.ObjectService/Exchange FailedToRetrieveImagePullSecret": "",
		"sha256:" + strings.Repeat("0f", 32):                                    "",
		`parse "hunter2": bad`:                                                  "parse [redacted]: bad",
		`desc = "parse \"hunter2\": bad"`:                                       `desc = "parse [redacted]: bad"`,
		`cut off in "hunter2`:                                                   "cut off in [redacted]",
		`Get "https://me:hunter2@host/v2/?signature=hunter2": EOF`:              `Get "https://host/v2/": EOF`,
		`env[0].name: Invalid value: hunter2`:                                   "env[0].name: Invalid value [redacted]",
		`webhook "a.b" denied the request: hunter2`:                             `webhook "a.b" denied the request [redacted]`,
		"unable to start container process: exec hunter2":                       "unable to start container process [redacted]",
		"join: muster1.abc.def, eyJa.b.c":                                       "join: [redacted], [redacted]",
		"key -----BEGIN EC PRIVATE KEY-----\nabc":                               "key -----BEGIN [redacted]",
		"AGE-SECRET-KEY-1QQPZRFR7ZZ2WCVXZ AKIAIOSFODNN7EXAMPLE":                 "[redacted] [redacted]",
	} {
		if want == "" {
			want = text
		}
		if got := redact(text); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestRandomKeysAreRedacted(t *testing.T) {
	random, key := rand.NewChaCha8([32]byte{}), make([]byte, 32)
	for range 2000 {
		_, _ = random.Read(key)
		for _, encoding := range []*base64.Encoding{base64.RawURLEncoding, base64.RawStdEncoding} {
			if got := redact("bearer " + encoding.EncodeToString(key)); !strings.HasSuffix(got, redacted) {
				t.Fatal(got)
			}
		}
	}
}

// Both formats are read as they were written, and a line that was cut off anywhere has less.
func FuzzParse(f *testing.F) {
	for i, seed := range []string{"", "a b", `"`, `\"x=y`, "line\nbreak", "\x1b[2J", "ü=", "{"} {
		f.Add(seed, uint(i*17))
	}
	f.Fuzz(func(t *testing.T, value string, cut uint) {
		value = strings.ToValidUTF8(value, "")
		var out bytes.Buffer
		slog.New(slog.NewMultiHandler(slog.NewTextHandler(&out, nil), slog.NewJSONHandler(&out, nil))).Info("m", "a key", value, "n", 7)
		for line := range strings.Lines(out.String()) {
			line = strings.TrimSuffix(line, "\n")
			if r := parse(line); len(r) != 5 || r.get("a-key") != value || r.get("n") != "7" {
				t.Errorf("%s: %q", line, r)
			}
			if got := parse(line[:cut%uint(len(line))]).redact(); strings.ContainsFunc(got, func(r rune) bool { return !strconv.IsPrint(r) }) {
				t.Errorf("%q is no plain line", got)
			}
		}
	})
}

func TestNamesStayInTheirDirectory(t *testing.T) {
	for name, want := range map[string]string{"node-1.example": "node-1.example", "..": "_..", "": "_", "../a": "..%2Fa"} {
		if got := fileName(name); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}
