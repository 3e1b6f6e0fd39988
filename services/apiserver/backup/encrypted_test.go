package backup_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// password compresses well, so that a search in the bytes of a snapshot misses it.
var password = strings.Repeat("open sesame ", 20)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// encrypted returns a backup with a Secret and a recovery key in its state.
func encrypted(t testing.TB, key backup.Key) ([]byte, backup.Identity) {
	t.Helper()
	ca := must(pki.NewCA("old"))
	identity := backup.Identity{CACertificate: ca.CertificatePEM(), CAKey: ca.KeyPEM(), ServiceAccountKey: must(pki.NewKey()), GossipKey: make([]byte, 32), Epoch: 3}
	s, secret := state.New(), put("secrets", "db")
	secret.Operations[0].Value = []byte(password)
	s.Apply(1, &storev1.Command{Transactions: []*storev1.Transaction{secret, put(cluster.RecoveryKeyTable, "cluster"), put("_rotation", "cluster"), put(cluster.BackupsTable, "turn")}})
	var out bytes.Buffer
	if err := backup.Write(&out, key, backup.Origin{Cluster: "old", Server: "s1", Identity: identity, Time: taken}, s.View()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), identity
}

func source(content []byte, keys ...backup.Key) backup.Source {
	return backup.Source{Name: "a.age", Keys: keys, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }}
}

// reveals looks as a thief would: into the bytes, and into whatever unpacks of them.
func reveals(content []byte, secret string) bool {
	for rest := content; ; rest = rest[1:] {
		at := bytes.Index(rest, []byte{0x28, 0xb5, 0x2f, 0xfd}) // a frame of zstd
		if at < 0 {
			return bytes.Contains(content, []byte(secret))
		}
		rest = rest[at:]
		unpacker := must(zstd.NewReader(bytes.NewReader(rest), zstd.WithDecoderConcurrency(1)))
		block, _ := io.ReadAll(unpacker) // What follows the frame is none.
		unpacker.Close()
		if bytes.Contains(block, []byte(secret)) {
			return true
		}
	}
}

func TestStolenBackupRevealsNothing(t *testing.T) {
	key := must(backup.NewKey())
	content, identity := encrypted(t, key)
	// The search is shown to work on what age itself makes of the file.
	plain := must(io.ReadAll(must(age.Decrypt(bytes.NewReader(content), must(age.ParseX25519Identity(string(key)))))))
	if bytes.Contains(plain, []byte(password)) {
		t.Fatal("the password is not compressed, so nothing shows that blocks are looked into")
	}
	for _, secret := range []string{password, "secrets", "caKey"} {
		if !reveals(plain, secret) {
			t.Errorf("%q is not found in the decrypted file", secret)
		}
		if reveals(content, secret) {
			t.Errorf("%q is found in the backup", secret)
		}
	}
	restored, err := backup.Restore(source(plain), backup.Founder{Name: "s", RaftAddress: "a:1", DataDir: t.TempDir(), KeepIdentity: true})
	if err != nil || !bytes.Equal(restored.Identity.CAKey, identity.CAKey) || restored.Saved.KeyID != "" {
		t.Errorf("the decrypted file restores as %+v, %v", restored, err)
	}
}

func TestEncryptedFileNeedsItsKey(t *testing.T) {
	key, other := must(backup.NewKey()), must(backup.NewKey())
	content, _ := encrypted(t, key)
	for _, keys := range [][]backup.Key{nil, {other}} {
		_, err := backup.Inspect(source(content, keys...))
		if locked := new(backup.KeyError); !errors.As(err, &locked) || locked.ID != key.ID() {
			t.Errorf("with %d wrong keys: %v", len(keys), err)
		}
	}
	got, err := backup.Inspect(source(content, other, key))
	if err != nil || got.KeyID != key.ID() || !got.HasIdentity || got.Objects() != 1 || got.Size != int64(len(content)) {
		t.Errorf("inspected %+v, %v", got, err)
	}
}

func TestDamagedEncryptedFileIsRefused(t *testing.T) {
	key := must(backup.NewKey())
	sound, _ := encrypted(t, key)
	for at := 0; at < len(sound); at += 7 {
		hurt := bytes.Clone(sound)
		hurt[at] ^= 4
		for what, content := range map[string][]byte{"flipped": hurt, "cut": sound[:at]} {
			_, err := backup.Inspect(source(content, key))
			if locked := new(backup.KeyError); !errors.Is(err, snapshotfile.ErrDamaged) && !errors.As(err, &locked) {
				t.Errorf("%s at %d of %d: %v", what, at, len(sound), err)
			}
		}
		// A connection that breaks says nothing about the file.
		gone := errors.New("connection reset")
		_, err := backup.Inspect(backup.Source{Keys: []backup.Key{key}, Open: func() (io.ReadCloser, error) {
			return io.NopCloser(io.MultiReader(bytes.NewReader(sound[:at]), iotest.ErrReader(gone))), nil
		}})
		if !errors.Is(err, gone) || errors.Is(err, snapshotfile.ErrDamaged) {
			t.Errorf("broken at %d of %d: %v", at, len(sound), err)
		}
	}
}

// Either the cluster is another one, with only the old recovery key, or its epoch is a later one.
func TestRestoreKeepsTheIdentityOnlyIfAsked(t *testing.T) {
	key := must(backup.NewKey())
	content, _ := encrypted(t, key)
	for keep, id := range map[bool]string{true: "old", false: "new"} {
		dir := t.TempDir()
		restored, err := backup.Restore(source(content, key), backup.Founder{Name: "s", ClusterID: "new", RaftAddress: "127.0.0.1:1", DataDir: dir, KeepIdentity: keep})
		if err != nil {
			t.Fatal(err)
		}
		r, stop := start(t, replica.Config{ID: "s", ClusterID: id, Dir: filepath.Join(dir, "raft"), Listener: loopback(t)})
		view, err := r.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if view.Count(cluster.RecoveryKeyTable, "") != 1 || (view.Count("_rotation", "") == 1) != keep ||
			view.Count(cluster.BackupsTable, "") != 0 || view.Count("secrets", "") != 1 {
			t.Errorf("keep %v: the state has %d entries", keep, len(slices.Collect(view.All())))
		}
		if (restored.Identity != nil) != keep || (keep && (r.Epoch() != restored.Identity.Epoch || r.Epoch() < uint64(taken.Unix()))) {
			t.Errorf("keep %v: epoch %d", keep, r.Epoch())
		}
		stop()
	}
	_, err := backup.Restore(source(saved(t)), backup.Founder{Name: "s", RaftAddress: "a:1", DataDir: t.TempDir(), KeepIdentity: true})
	if err == nil || !strings.Contains(err.Error(), "does not contain the cluster's CA") {
		t.Errorf("a plain snapshot: %v", err)
	}
}

func TestFilesOfOthersAreNotReplaced(t *testing.T) {
	key, other := must(backup.NewKey()), must(backup.NewKey())
	ours, _ := encrypted(t, key)
	path := filepath.Join(t.TempDir(), "file")
	for name, c := range map[string]struct {
		content        []byte
		snapshot, keys bool
	}{
		"a snapshot":      {saved(t), true, false},
		"a backup":        {ours, true, false},
		"a file of age":   {[]byte("age-encryption.org/v1\n-> X25519 abc\n"), false, false},
		"our key":         {backup.FormatKeys("c", []backup.Key{key}), false, true},
		"another key too": {backup.FormatKeys("c", []backup.Key{key, other}), false, false},
		"notes":           {[]byte("# buy milk\n"), false, false},
	} {
		if err := os.WriteFile(path, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		if snapshot, keys := backup.CheckReplace(path), backup.CheckReplaceKeys(path, []backup.Key{key}); (snapshot == nil) != c.snapshot || (keys == nil) != c.keys {
			t.Errorf("%s: by a snapshot %v, by keys %v", name, snapshot, keys)
		}
	}
}

func TestKeysAreFoundAnywhereInAText(t *testing.T) {
	keys := []backup.Key{must(backup.NewKey()), must(backup.NewKey())}
	file := string(backup.FormatKeys("c", keys))
	for name, text := range map[string]string{
		"joined by spaces": strings.ReplaceAll(file, "\n", " "),
		"joined":           strings.ReplaceAll(file, "\n", ""),
		"wrapped":          strings.Replace(file, string(keys[0]), string(keys[0][:40]+"\r\n  "+keys[0][40:]), 1),
		"in a note":        "Our backups:\n" + file + "Ask the administrator.",
	} {
		got, err := backup.ParseKeys(strings.NewReader(text), keyring.Files{})
		if err != nil || !slices.Equal(got, keys) {
			t.Errorf("%s: %d keys, %v", name, len(got), err)
		}
	}
	note := filepath.Join(t.TempDir(), "note")
	if err := os.WriteFile(note, []byte("Our backups:\n"+file), 0o600); err != nil {
		t.Fatal(err)
	}
	if backup.CheckReplaceKeys(note, keys) == nil {
		t.Error("a note with the keys may be overwritten")
	}
}

func FuzzParseKeys(f *testing.F) {
	key := must(backup.NewKey())
	file := string(backup.FormatKeys("c", []backup.Key{key}))
	if got, err := backup.ParseKeys(strings.NewReader("\ufeff"+strings.ReplaceAll(file, "\n", " \r\n")), keyring.Files{}); err != nil || !slices.Equal(got, []backup.Key{key}) {
		f.Errorf("saved on Windows: %d keys, %v", len(got), err)
	}
	for _, seed := range []string{"", "#", file, file[:len(file)-3], "AGE-SECRET-KEY-1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := backup.ParseKeys(strings.NewReader(text), keyring.Files{})
		if err != nil && strings.Contains(err.Error(), string(key[16:40])) {
			t.Errorf("the error quotes the key: %v", err)
		}
		if again, err := backup.ParseKeys(bytes.NewReader(backup.FormatKeys("c", keys)), keyring.Files{}); len(keys) < 100 && (err != nil || !slices.Equal(again, keys)) {
			t.Errorf("%d keys come back as %d, %v", len(keys), len(again), err)
		}
	})
}

func FuzzParseName(f *testing.F) {
	name := backup.Name{Time: time.Unix(1e9, 0).UTC(), Cluster: "0a1b", Server: "a-1.example"}
	if got, ok := backup.ParseName(name.String()); !ok || got != name {
		f.Errorf("%s is read as %+v", name, got)
	}
	for _, seed := range []string{name.String(), name.String() + ".tmp", name.String() + "\n", "muster-20261399T000000Z-a-b.age", "muster-20260101T000000Z-a-../b.age"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, ok := backup.ParseName(text); ok && (got.String() != text || filepath.Base(text) != text) {
			t.Errorf("%q is read as %s", text, got)
		}
	})
}

func FuzzInspect(f *testing.F) {
	key := must(backup.NewKey())
	content, _ := encrypted(f, key)
	for _, seed := range [][]byte{content, saved(f), []byte("muster identity 1\n"), append([]byte("muster identity 1\n{}\n"), saved(f)...), []byte("muster identity 1\n[\n")} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		if got, err := backup.Inspect(source(content, key)); err == nil && got.Size != int64(len(content)) {
			t.Errorf("%d of %d bytes were read", got.Size, len(content))
		}
	})
}

func loopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}
