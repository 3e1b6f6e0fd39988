package sops_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/sops"
)

func read(t testing.TB, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func parseKeys(t testing.TB, identityFile string) sops.Keys {
	t.Helper()
	keys, err := sops.ParseKeys([]byte(identityFile))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func fixtures(t testing.TB) (names []string) {
	entries, err := os.ReadDir("testdata/encrypted")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func TestDecryptPrintsWhatSOPSPrints(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	for _, name := range fixtures(t) {
		file, err := keys.Decrypt(name, []byte(read(t, "encrypted/"+name)))
		if err != nil || string(file.Content) != read(t, "decrypted/"+name) {
			t.Errorf("%s: %v\n%s", name, err, file.Content)
		}
	}
}

func TestValuesAreOnlyWhatWasEncrypted(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	for name, want := range map[string][]string{
		"all.env":      {" canary comment", `"a b=c"`, "a\nb", "canary-dotenv", "shop"},
		"regex.yaml":   {" canary comment", "canary-manifest"},
		"comment.yaml": {" canary comment", "canary-manifest"},
		"binary.enc":   {"canary-binary\x00\xff\n"},
	} {
		file, err := keys.Decrypt(name, []byte(read(t, "encrypted/"+name)))
		if err != nil || !slices.Equal(file.Values, want) {
			t.Errorf("%s: %q, %v", name, file.Values, err)
		}
	}
}

func TestContentDeterminesTheFormat(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	for _, name := range []string{"all.env", "all.yaml", "all.json", "binary.enc"} {
		content := strings.ReplaceAll(read(t, "encrypted/"+name), "\n", "\r\n")
		file, err := keys.Decrypt(".env.enc", []byte(content))
		if err != nil || string(file.Content) != read(t, "decrypted/"+name) {
			t.Errorf("%s: %v\n%s", name, err, file.Content)
		}
	}
	file, err := keys.Decrypt("data.json", []byte(read(t, "encrypted/binary.enc")))
	if err != nil || !bytes.HasPrefix(file.Content, []byte("{")) {
		t.Errorf("a JSON file with only the key data: %q, %v", file.Content, err)
	}
}

func TestAnyKeyOfSeveralDecrypts(t *testing.T) {
	generated, recipient, err := sops.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	keys := parseKeys(t, string(generated)+"\r\n"+read(t, "second-key.txt")+string(generated))
	if got := keys.Recipients(); len(got) != 2 || got[0] != recipient {
		t.Errorf("the recipients are %v", got)
	}
	if printed := fmt.Sprintf("%v %+v", keys, keys); strings.Contains(printed, "SECRET") {
		t.Error("formatting reveals a key")
	}
	withPGP := read(t, "encrypted/recipients.env") + "sops_pgp__list_0__map_enc=x\n"
	if _, err := keys.Decrypt("a", []byte(withPGP)); err != nil {
		t.Error(err)
	}
}

func TestParseKeysQuotesNothing(t *testing.T) {
	key := read(t, "key.txt")
	for content, want := range map[string]string{
		"# canary\n":                          "no line",
		"age1canary":                          "recipient",
		"AGE-PLUGIN-YUBIKEY-1CANARY":          "plugin",
		"-----BEGIN OPENSSH PRIVATE KEY-----": "SSH",
		"-----BEGIN AGE ENCRYPTED FILE-----":  "age --decrypt",
		key + "AGE-SECRET-KEY-1CANARY":        "line 3 is not",
		strings.Repeat(key, 101):              "more than 100",
	} {
		_, err := sops.ParseKeys([]byte(content))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToLower(err.Error()), "canary") {
			t.Errorf("%.40q: %v", content, err)
		}
	}
}

func expectCause(t *testing.T, keys sops.Keys, content string, want sops.Cause, texts ...string) {
	t.Helper()
	file, err := keys.Decrypt("file", []byte(content))
	failure, ok := errors.AsType[*sops.Error](err)
	if !ok || failure.Cause != want || file.Content != nil || file.Values != nil || strings.Contains(err.Error(), "canary") {
		t.Fatalf("got %v, want %s", err, want)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("no %q in %v", text, err)
		}
	}
}

func TestKeyProblems(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	second := parseKeys(t, read(t, "second-key.txt"))
	recipient := keys.Recipients()[0]
	env := read(t, "encrypted/all.env")
	expectCause(t, sops.Keys{}, env, sops.NoKey, recipient, "--age-key-file")
	expectCause(t, second, env, sops.WrongKey, recipient, second.Recipients()[0], "sops updatekeys")
	expectCause(t, keys, strings.ReplaceAll(env, "sops_age", "sops_pgp"), sops.KeyType, "PGP")
	expectCause(t, sops.Keys{}, strings.ReplaceAll(env, "sops_age", "sops_hc_vault"), sops.KeyType, "Vault")
	expectCause(t, keys, strings.Replace(read(t, "encrypted/regex.yaml"), "age:", "kms:", 1), sops.KeyType, "AWS KMS")
	expectCause(t, keys, strings.ReplaceAll(env, recipient, "ssh-ed25519 AAAA"), sops.KeyType, "SSH")
	expectCause(t, keys, strings.ReplaceAll(env, recipient, "age1yubikey1qqq"), sops.KeyType, "plugin")
	oneGroup := strings.ReplaceAll(env, "sops_age", "sops_key_groups__list_0__map_age")
	if _, err := keys.Decrypt("a", []byte(oneGroup)); err != nil {
		t.Error(err)
	}
	expectCause(t, keys, oneGroup+"sops_key_groups__list_1__map_pgp__list_0__map_enc=x\n", sops.KeyGroups)
	expectCause(t, keys, "[a]\nb = ENC[]\n\n[sops]\nmac = ENC[]\n", sops.INI)
}

func TestChangesAreDetected(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	for name, c := range map[string]struct {
		file, pattern, replacement string
		want                       sops.Cause
	}{
		"removed value":     {"all.env", `USER=.*\n`, "", sops.Changed},
		"emptied value":     {"all.env", `USER=.*\n`, "USER=\n", sops.Changed},
		"added plaintext":   {"all.env", `USER=`, "NEW=canary\nUSER=", sops.Changed},
		"renamed value":     {"all.env", `USER=`, "NAME=", sops.Changed},
		"reordered values":  {"all.env", `(USER=.*\n)(PASSWORD=.*\n)`, "$2$1", sops.Changed},
		"unencrypted value": {"regex.yaml", `database`, "other", sops.Changed},
		"changed rule":      {"mac-only.yaml", `\^stringData`, "^nothing", sops.Changed},
		"changed MAC mode":  {"mac-only.yaml", `encrypted: true`, "encrypted: false", sops.Changed},
		"changed time":      {"all.env", `lastmodified=2`, "lastmodified=3", sops.Changed},
		"added document":    {"regex.yaml", `\z`, "---\nkind: Pod\n", sops.Changed},
		"no MAC":            {"all.yaml", `mac: .*`, "", sops.Malformed},
		"conflict markers":  {"all.env", `USER=`, "<<<<<<< canary\nUSER=", sops.Malformed},
		"truncated":         {"all.json", `}\s*\z`, "", sops.Malformed},
	} {
		t.Run(name, func(t *testing.T) {
			changed := regexp.MustCompile(c.pattern).ReplaceAllString(read(t, "encrypted/"+c.file), c.replacement)
			expectCause(t, keys, changed, c.want, "sops edit")
		})
	}
	renamed := strings.Replace(read(t, "encrypted/mac-only.yaml"), "database", "other", 1)
	if _, err := keys.Decrypt("a", []byte(renamed)); err != nil {
		t.Errorf("mac_only_encrypted allows this change: %v", err)
	}
}

func TestNoChangedByteChangesThePlaintext(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	content := []byte(read(t, "encrypted/binary.enc"))
	want := read(t, "decrypted/binary.enc")
	for i := range content {
		changed := bytes.Clone(content)
		changed[i] ^= 1
		file, err := keys.Decrypt("a", changed)
		if err == nil && string(file.Content) != want {
			t.Errorf("byte %d: %q", i, file.Content)
		}
	}
}

func TestLimits(t *testing.T) {
	keys := parseKeys(t, read(t, "key.txt"))
	yaml := read(t, "encrypted/regex.yaml")
	aliases := "a0: &a0 [x, x]\n"
	recipients := read(t, "encrypted/all.env")
	for i := range 100 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
		recipients += fmt.Sprintf("sops_pgp__list_%d__map_enc=x\n", i)
	}
	for name, content := range map[string]string{
		"size":            yaml + strings.Repeat("\n", sops.MaxSize),
		"depth":           `{"a":` + strings.Repeat("[", 200) + strings.Repeat("]", 200) + "}",
		"values":          `{"a":[` + strings.Repeat("0,", 100_000) + "0]}",
		"aliases":         aliases + yaml,
		"recursive alias": "a: &a [*a, *a]\n" + yaml,
		"path":            "? " + strings.Repeat("k", 5000) + "\n: [1]\n" + yaml,
		"recipients":      recipients,
		"expression":      strings.Replace(yaml, "^(data", "a{1000}b{1000}c{1000}(data", 1),
	} {
		t.Run(name, func(t *testing.T) { expectCause(t, keys, content, sops.TooLarge) })
	}
}

func TestVariableNames(t *testing.T) {
	got := sops.VariableNames([]byte("\ufeffB=1\nexport A=1\n" + read(t, "encrypted/all.env")))
	if fmt.Sprint(got) != "[B A USER PASSWORD QUOTED LINES EMPTY PORT_unencrypted]" {
		t.Error(got)
	}
}

func FuzzDecrypt(f *testing.F) {
	keys := parseKeys(f, read(f, "key.txt"))
	for _, name := range fixtures(f) {
		f.Add([]byte(read(f, "encrypted/"+name)))
	}
	f.Add([]byte{})
	f.Add([]byte("---\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		_, err := keys.Decrypt("a", content)
		if _, ok := errors.AsType[*sops.Error](err); err != nil && !ok {
			t.Errorf("untyped error: %v", err)
		}
	})
}
