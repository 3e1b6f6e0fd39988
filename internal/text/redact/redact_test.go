package redact_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/text/redact"
)

func TestValuesOfSecrets(t *testing.T) {
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	long := strings.Repeat("0123456789-", 20)
	for _, c := range []struct{ key, value, text, want string }{
		{"a", "sesame\n", "wrong: sesame.", "wrong: *."},
		{"a", "first line\nsecond line", "at second line", "at *"},
		{"a", "first line\nsecond line", `exec: "first line\nsecond line"`, `exec: "*"`},
		{"a", `p"w<d>&x`, `{"p":"p\"w\u003cd\u003e\u0026x"}`, `{"p":"*"}`},
		{"a", "p@ss w/rd", "p%40ss+w%2Frd p%40ss%20w%2Frd", "* *"},
		{"a", "sesame!", encode("sesame!"), "*"},
		{"a", "opensesame", encode("app:opensesame"), "YXBwOm*U="},
		{"a", long, long + ".", "*."},
		{".env", "DB_HOST=database\nexport PIN='sesame'\n", "sesame at database", "* at database"},
		{"DATABASE_URL", "postgres://app:open%21sesame@db/app", "bad password open!sesame", "bad password *"},
		{"config.json", `{"user": "someone", "password": "open sesame"}`, "someone, open sesame", "someone, *"},
		{".dockerconfigjson", `{"auths": {"r": {"auth": "` + encode("me:sesame") + `"}}}`, "denied: sesame", "denied: *"},
		{".pgpass", "db:5432:app:app:kq7Vx2Zp9abc", "kq7Vx2Zp9abc", "*"},
		{"HOOK_URL", "https://example.com/open-sesame", "GET https://example.com/open-sesame", "GET *"},
		{"DB_HOST", "db.example.com", "no db.example.com", "no db.example.com"},
		{"DEBUG", "false", "false", "false"},
		{"STAGE", "production", "production", "production"},
		{"USER", "postgres", "pull postgres:18", "pull postgres:18"},
	} {
		filter := redact.NewFilter(redact.OfSecret(c.key, c.value, []string{"postgres:18"}))
		if got := strings.ReplaceAll(filter.Text(c.text), redact.Mask, "*"); got != c.want {
			t.Errorf("with %s=%q, %q becomes %q, want %q", c.key, c.value, c.text, got, c.want)
		}
	}
}

func TestOverlappingValuesLeaveNothing(t *testing.T) {
	if got := redact.NewFilter([]string{"abcdef", "defghi"}).Text("<abcdefghi>"); got != "<[redacted]>" {
		t.Errorf("got %q", got)
	}
}

func TestExpensiveTextIsMaskedToItsEnd(t *testing.T) {
	values := []string{"sesame"}
	for i := range 5000 {
		values = append(values, fmt.Sprint("aaaa", i))
	}
	got := redact.NewFilter(values).Text(strings.Repeat("a", 10000) + " sesame end")
	if len(got) > 1000 || !strings.HasSuffix(got, redact.Mask) {
		t.Errorf("got %d bytes that end with %q", len(got), got[len(got)-20:])
	}
}

func TestCredentials(t *testing.T) {
	for text, want := range map[string]string{
		"dial postgres://app:p@w@db/app: refused":         "dial postgres://app:*@db/app: refused",
		"https://ghp_0123456789abcdefghij@host/repo":      "https://*@host/repo",
		`Get "https://s3/b?X-Amz-Signature=abc&part=1"`:   `Get "https://s3/b?X-Amz-Signature=*&part=1"`,
		"Bearer eyJhbGciOiJSUzI1NiJ9.eyJhIjoxfQ.c2ln end": "Bearer * end",
		"ssh://git@host:22/repo, http://host:80/a@b":      "ssh://git@host:22/repo, http://host:80/a@b",
	} {
		if got := strings.ReplaceAll(redact.Credentials(text), redact.Mask, "*"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
