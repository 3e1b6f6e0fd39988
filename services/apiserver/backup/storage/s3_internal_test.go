package storage

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/minio/minio-go/v7"
)

func FuzzParseCredentials(f *testing.F) {
	for _, seed := range []string{"", "=", "[", "aws_access_key_id=a\naws_secret_access_key=b", "\ufeff# c\r\nAWS_ACCESS_KEY_ID = 'a'\naws_secret_access_key"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := parseCredentials(text, "")
		for _, name := range []string{keyID, keySecret} {
			if err == nil && keys[name] == "" {
				t.Errorf("%s of %q is %q", name, text, keys[name])
			}
		}
	})
}

func TestSweepAbortsOnlyOwnUploads(t *testing.T) {
	backend, credentials := s3mem.New(), filepath.Join(t.TempDir(), "credentials")
	if backend.CreateBucket("backups") != nil || os.WriteFile(credentials, []byte(keyID+"=a\n"+keySecret+"=b"), 0o600) != nil {
		t.Fatal("not set up")
	}
	server := httptest.NewServer(gofakes3.New(backend).Server())
	defer server.Close()
	b, err := newBucket(Config{Location: "s3://backups/prod", S3: S3Config{Endpoint: server.URL, CredentialsFile: credentials}})
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	err = b.with(func(c *client) error {
		for _, key := range []string{"prod/ours", "prod/theirs", "prod/below/ours", "prod2/ours"} {
			if _, err := c.beginUpload(t.Context(), "backups", key, minio.PutObjectOptions{}); err != nil {
				return err
			}
		}
		err := b.Sweep(t.Context(), func(name string) bool { return strings.HasSuffix(name, "ours") })
		for upload := range c.listUploads(t.Context(), "backups", "", true) {
			left = append(left, upload.Key)
		}
		return err
	})
	if got := strings.Join(left, " "); err != nil || got != "prod/below/ours prod/theirs prod2/ours" {
		t.Errorf("left %s, %v", got, err)
	}
}
