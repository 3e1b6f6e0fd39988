package recoverykey_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey/recoverykeytest"
	"github.com/musterhq/muster/services/apiserver/backup"
)

func TestKeysAreRecognizedByContent(t *testing.T) {
	newKey := func() string {
		key, err := backup.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		return string(key)
	}
	dir := t.TempDir()
	t.Setenv("KUBECONFIG", filepath.Join(dir, "config"))
	saved := newKey()
	if err := os.WriteFile(filepath.Join(dir, "prod-recovery.key"), []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	file := string(backup.FormatKeys("c", []backup.Key{backup.Key(newKey())}))
	for name, c := range map[string]struct {
		content string
		want    bool
	}{
		"a key file":         {file, true},
		"the tests' file":    {recoverykeytest.File, true},
		"joined lines":       {strings.ReplaceAll(file, "\n", " "), true},
		"UTF-16":             {"\xff\xfe" + strings.Join(strings.Split(file, ""), "\x00") + "\x00", true},
		"a bare, saved key":  {saved, true},
		"a user's own key":   {"# public key: age1abc\n" + newKey() + "\n", false},
		"a text about a key": {file[:strings.Index(file, "AGE-")], false},
	} {
		if got := recoverykey.In([]byte(c.content)); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
