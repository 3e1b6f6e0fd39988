//go:build e2e

package cluster_test

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestTagLoadedWhileAServerIsDown loads an image anew, under the tag it had, while
// one server is off. When it is back it serves the new one, whole.
func TestTagLoadedWhileAServerIsDown(t *testing.T) {
	t.Cleanup(func() { awaitHealthy(t) })
	c := cluster
	load := func(content string) {
		t.Helper()
		dir := t.TempDir()
		harness.WriteFile(t, filepath.Join(dir, "file"), content)
		for _, args := range [][]string{
			{"image", "pack", "--image", "tagged:1", "--file", dir + "/file:/file", "--entrypoint", "/file", "--output", dir + "/image.tar"},
			{"image", "load", "--kubeconfig", c.Kubeconfig(), dir + "/image.tar"},
		} {
			harness.MustRun(t, harness.Muster(), args...)
		}
	}
	const image = "/v2/docker.io/library/tagged/"
	ask := func(host byte, path string) (string, error) {
		return c.Kubectl(t.Context(), harness.OwnKubectl(), "", "--server", "https://"+addressOf(t, c, host)+":6443", "get", "--raw", image+path)
	}
	load("old")
	old, err := ask(12, "manifests/1")
	if err != nil {
		t.Fatal(err)
	}
	c.MustDev(t, "kill", "server2")
	load("new")
	want, err := ask(11, "manifests/1")
	if err != nil || want == old {
		t.Fatalf("loaded anew: %v\n%s", err, want)
	}
	c.MustDev(t, "start", "server2")
	var got string
	if err := poll.Until(t.Context(), func() (err error) {
		got, err = ask(12, "manifests/1")
		return err
	}); err != nil || got != want {
		t.Fatalf("the server that was down: %v\n%s\nwant\n%s", err, got, want)
	}
	for _, digest := range regexp.MustCompile(`sha256:[0-9a-f]{64}`).FindAllString(got, -1) {
		if _, err := ask(12, "blobs/"+digest); err != nil {
			t.Errorf("blob %s: %v", digest, err)
		}
	}
}
