package storage_test

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

func write(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serveS3 runs one on loopback, which has the bucket "backups" for the user "alice".
func serveS3(t *testing.T) storage.S3Config {
	t.Helper()
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	fake := gofakes3.New(backend).Server()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=alice/") {
			http.Error(w, "<Error><Code>InvalidAccessKeyId</Code><Message>Who?</Message></Error>", http.StatusForbidden)
			return
		}
		fake.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return storage.S3Config{
		Endpoint:        server.URL,
		CAFile:          write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))),
		CredentialsFile: write(t, "[default]\r\nAWS_ACCESS_KEY_ID=alice\r\naws_secret_access_key = \"a/b=\"\r\n"),
	}
}

func open(t *testing.T, location string, s3 storage.S3Config) storage.Storage {
	t.Helper()
	s, err := storage.New(storage.Config{Location: location, S3: s3})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// content writes bytes, and then fails with an error, if there is one.
func content(b []byte, last error) func(io.Writer) error {
	return func(to io.Writer) error {
		_, err := to.Write(b)
		return errors.Join(err, last)
	}
}

func list(t *testing.T, s storage.Storage) string {
	t.Helper()
	files, err := s.List(t.Context(), func(name string) bool { return name != "foreign" })
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(files)
}

func TestStorages(t *testing.T) {
	s3 := serveS3(t)
	for location, config := range map[string]storage.S3Config{filepath.Join(t.TempDir(), "new"): {}, "s3://backups/prod/": s3} {
		s, ctx := open(t, location, config), t.Context()
		large := bytes.Repeat([]byte("123456789"), 1<<20) // more than one part
		if err := errors.Join(
			s.Put(ctx, "a", content(large, nil)), s.Put(ctx, "b", content([]byte("b"), nil)), s.Put(ctx, "foreign", content([]byte("f"), nil)),
			open(t, strings.TrimSuffix(location, "/")+"2", config).Put(ctx, "beside", content([]byte("x"), nil)),
			open(t, location+"/below", config).Put(ctx, "c", content([]byte("x"), nil)),
		); err != nil {
			t.Fatal(err)
		}
		for _, last := range []error{errors.New("broken"), io.EOF, io.ErrUnexpectedEOF} {
			if err := s.Put(ctx, "half", content([]byte("half"), last)); err == nil {
				t.Errorf("%s: no error after %v", location, last)
			}
		}
		if got := list(t, s); got != "[{a 9437184} {b 1}]" {
			t.Errorf("%s holds %s", location, got)
		}
		file, err := s.Open(ctx, "a")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(file); errors.Join(err, file.Close()) != nil || !bytes.Equal(got, large) {
			t.Errorf("%s: read %d bytes, %v", location, len(got), err)
		}
		if err := errors.Join(s.Remove(ctx, "a"), s.Remove(ctx, "a")); err != nil || list(t, s) != "[{b 1}]" {
			t.Errorf("%s holds %s after a removal, %v", location, list(t, s), err)
		}
		if _, err := s.Open(ctx, "a"); err == nil {
			t.Errorf("%s: what was removed opens", location)
		}
	}
}

func TestFolderNeverFillsTheDisk(t *testing.T) {
	const disk = 266 << 20
	dir, least := t.TempDir(), uint64(disk)
	folder := &storage.Directory{Dir: dir, Free: func(string) (uint64, error) {
		info, err := os.Stat(filepath.Join(dir, "a.tmp"))
		if err == nil {
			least = disk - uint64(info.Size())
		}
		return least, err
	}}
	err := folder.Put(t.Context(), "a", func(to io.Writer) (err error) {
		for i := 0; i < 20 && err == nil; i++ {
			_, err = to.Write(make([]byte, 1<<20))
		}
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "not enough disk space") || least < 261<<20 || least == disk || list(t, folder) != "[]" {
		t.Errorf("%v; %d MiB were left, and %s", err, least>>20, list(t, folder))
	}
}

func TestSweepRemovesOnlyWhatMatches(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "a.tmp", "b.tmp"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	folder := open(t, dir, storage.S3Config{})
	if err := folder.Sweep(t.Context(), func(name string) bool { return name == "a" }); err != nil || list(t, folder) != "[{a 0} {b.tmp 0}]" {
		t.Errorf("left %s, %v", list(t, folder), err)
	}
}

// The environment's credentials are right, and must not be used.
func TestOnlyTheGivenCredentialsCount(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "alice")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "a/b=")
	good := serveS3(t)
	for text, want := range map[string]string{
		"aws_access_key_id = bob\naws_secret_access_key = hush": "S3 error InvalidAccessKeyId",
		"":                          "the file needs the lines",
		"hush":                      "a line is neither",
		"credential_process = hush": "the file needs the lines",
		"[a]\n" + storage.FormatCredentials("hush", "hush", "") + "[b]\n" + storage.FormatCredentials("hush", "hush", ""): `profiles ["a" "b"]`,
	} {
		config := good
		config.CredentialsFile = write(t, text)
		err := open(t, "s3://backups", config).Put(t.Context(), "a", content([]byte("a"), nil))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestCredentialsFileIsReadAsAWSWritesIt(t *testing.T) {
	const profiles = "[work]\naws_access_key_id = bob\naws_secret_access_key = b\n\n" +
		"[default]\nregion = eu-west-1\ns3 =\n  max_concurrent_requests = 4\naws_access_key_id = alice\naws_secret_access_key = a#;b=\n"
	for _, c := range []struct{ text, profile, id, secret, region string }{
		{profiles, "", "alice", "a#;b=", "eu-west-1"},
		{profiles, "work", "bob", "b", ""},
		{"export AWS_ACCESS_KEY_ID='carol'\nexport AWS_SECRET_ACCESS_KEY=\"c\"", "work", "carol", "c", ""},
	} {
		t.Setenv("AWS_PROFILE", c.profile)
		config := storage.S3Config{CredentialsFile: write(t, c.text)}
		got, err := config.Inline()
		if err != nil || got.Credentials != storage.FormatCredentials(c.id, c.secret, "") || config.ProfileRegion() != c.region {
			t.Errorf("%+v: got %q in region %q, %v", c, got.Credentials, config.ProfileRegion(), err)
		}
	}
}

func TestInvalidConfigIsRejected(t *testing.T) {
	s3 := func(endpoint string) storage.S3Config {
		return storage.S3Config{Endpoint: endpoint, CredentialsFile: "c"}
	}
	for _, c := range []struct {
		config storage.Config
		want   string
	}{
		{storage.Config{Location: "s3://backups"}, "needs --backup-s3-endpoint"},
		{storage.Config{Location: "s3://backups", S3: s3("127.0.0.1:9000")}, "must be a URL"},
		{storage.Config{Location: "s3://backups", S3: s3("https://u:hush@127.0.0.1")}, "without a user"},
		{storage.Config{Location: "s3://backups", S3: s3("https://127.0.0.1/backups")}, "or a path"},
		{storage.Config{Location: "s3://", S3: s3("https://127.0.0.1")}, "the bucket"},
		{storage.Config{Location: "s3:backups"}, "s3://BUCKET/PREFIX"},
		{storage.Config{Location: "gs://backups"}, "s3://BUCKET/PREFIX"},
		{storage.Config{Location: "backups", S3: s3("https://127.0.0.1")}, "is a local directory"},
	} {
		if _, err := storage.New(c.config); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%+v: %v", c.config, err)
		}
	}
}
