package checkout_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/checkout"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/sops"
)

func fixture(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile("../sops/testdata/" + name)
	must(t, err)
	return string(content)
}

func writeWithKey(t *testing.T, key string, entries ...checkout.Entry) *checkout.Checkout {
	t.Helper()
	keys, err := sops.ParseKeys([]byte(fixture(t, key)))
	must(t, err)
	c, err := checkout.Write(t.Context(), t.TempDir(), entries, checkout.Decryption{Keys: keys})
	must(t, err)
	return c
}

func TestSOPSFilesAreDecryptedUnderBothNames(t *testing.T) {
	for name, plain := range map[string]string{
		".env.enc": ".env", ".sops.env": ".env", ".env.sops": ".env", "sops.env": ".env", ".env-encrypted": ".env",
		"secrets.sops.env": "secrets.env", "db.enc.yaml": "db.yaml", "db_ENC.yaml": "db.yaml", "enc-db.yaml": "db.yaml",
		".env.prod.sops.enc": ".env.prod", "encore.env": "encore.env", ".enc": ".enc", ".git.enc": ".git.enc", "..enc": "..enc",
	} {
		c := writeWithKey(t, "key.txt", directory("a.enc"), file("a.enc/"+name, fixture(t, "encrypted/all.env")), link("link", "a.enc/"+plain))
		for _, path := range []string{"a.enc/" + name, "a.enc/" + plain, "link"} {
			path = filepath.Join(c.Root(), path)
			must(t, c.Check(path))
			content, err := os.ReadFile(path)
			must(t, err)
			if string(content) != fixture(t, "decrypted/all.env") || !slices.Contains(c.Decrypted(path), "canary-dotenv") {
				t.Errorf("%s has %q and the values %q", path, content, c.Decrypted(path))
			}
		}
	}
}

func expectDecrypted(t *testing.T, name, encrypted string) {
	t.Helper()
	c := writeWithKey(t, "key.txt", file(name, encrypted))
	path := filepath.Join(c.Root(), name)
	must(t, c.Check(path))
	content, err := os.ReadFile(path)
	must(t, err)
	if string(content) != fixture(t, "decrypted/"+name) {
		t.Errorf("%s has %q", name, content)
	}
}

func TestPlaintextHadAByteOrderMark(t *testing.T) {
	for _, name := range []string{"bom.env", "bom-utf16.env", "bom.yaml", "bom.enc"} {
		expectDecrypted(t, name, fixture(t, "encrypted/"+name))
	}
}

func TestEncryptedFileGotAByteOrderMark(t *testing.T) {
	for _, name := range []string{"all.env", "all.yaml", "all.json", "binary.enc"} {
		encrypted := fixture(t, "encrypted/"+name)
		expectDecrypted(t, name, "\ufeff"+encrypted)
		wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(encrypted)
		must(t, err)
		expectDecrypted(t, name, wide)
	}
	expectDecrypted(t, "bom.env", "\ufeff"+fixture(t, "encrypted/bom.env"))
}

func TestChangeAfterAByteOrderMarkIsDetected(t *testing.T) {
	changed := strings.Replace(fixture(t, "encrypted/bom.env"), "USER=", "NAME=", 1)
	c := writeWithKey(t, "key.txt", file("bom.env", changed))
	if err := c.Check(filepath.Join(c.Root(), "bom.env")); err == nil || !strings.Contains(err.Error(), "changed after its encryption") {
		t.Error(err)
	}
}

func TestCommittedPlainNameWins(t *testing.T) {
	encrypted := fixture(t, "encrypted/all.env")
	c := writeWithKey(t, "key.txt", file(".env.enc", encrypted), file(".env", "A=1"), file("b.enc", encrypted), link("b", ".env"))
	for _, name := range []string{".env", "b"} {
		path := filepath.Join(c.Root(), name)
		content, err := os.ReadFile(path)
		if err != nil || string(content) != "A=1" || c.Decrypted(path) != nil {
			t.Errorf("%s has %q, %v", name, content, err)
		}
	}
}

func TestPlainNameReportsItsProblem(t *testing.T) {
	encrypted := fixture(t, "encrypted/all.env")
	c := writeWithKey(t, "second-key.txt", file(".env.enc", encrypted), file("a.enc", encrypted), file("a.sops", encrypted))
	path := filepath.Join(c.Root(), ".env")
	rejection, ok := errors.AsType[*checkout.Error](c.Check(path))
	if !ok || rejection.Cause != sops.WrongKey || !strings.HasPrefix(rejection.Error(), `".env.enc" is encrypted with SOPS for age1`) {
		t.Errorf("got %v", rejection)
	}
	if c.Decrypted(path) != nil {
		t.Error("a rejected file has values")
	}
	if got := reason(t, c.Check(filepath.Join(c.Root(), "a"))); got != checkout.Ambiguous {
		t.Errorf("got %q", got)
	}
}

func TestDecryptedFilesOfACommitAreLimited(t *testing.T) {
	padded := fixture(t, "encrypted/all.json") + strings.Repeat(" ", sops.MaxSize-10_000)
	var entries []checkout.Entry
	for name := range strings.SplitSeq("abcdef", "") {
		entries = append(entries, file(name, padded))
	}
	c := writeWithKey(t, "key.txt", entries...)
	must(t, c.Check(filepath.Join(c.Root(), "e")))
	rejection, ok := errors.AsType[*checkout.Error](c.Check(filepath.Join(c.Root(), "f")))
	if !ok || rejection.Cause != sops.TooLarge {
		t.Errorf("got %v", rejection)
	}
}
