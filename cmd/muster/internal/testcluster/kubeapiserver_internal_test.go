package testcluster

import (
	"path/filepath"
	"testing"
)

func TestServingFilesDefaultSeparately(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	want, err := (&serverFlags{host: loopback, certDir: dir}).servingCertificate()
	if err != nil {
		t.Fatal(err)
	}
	for name, flags := range map[string]*serverFlags{
		"only the certificate":  {certDir: dir, certFile: filepath.Join(dir, "apiserver.crt")},
		"only the key":          {certDir: dir, keyFile: filepath.Join(dir, "apiserver.key")},
		"the working directory": {},
	} {
		got, err := flags.servingCertificate()
		if err != nil || !got.Leaf.Equal(want.Leaf) {
			t.Errorf("%s: did not load the existing certificate: %v", name, err)
		}
	}
}
