//go:build long

package podstart_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// docker starts containers as `docker run --detach` does, with an IP address and a log. It calls the API, so that
// the CLI's CPU time does not count.
type docker struct{ client *http.Client }

// newDocker starts Debian's Docker engine, which runs the same containerd and runc binaries as Muster.
func newDocker(b *testing.B) docker {
	dir := harness.ShortTempDir(b)
	debian := filepath.Join(harness.Root(), "build", "hosts", "docker", "usr")
	libraries, err := filepath.Glob(debian + "/lib/*-linux-gnu")
	harness.Must(b, err)
	harness.Must(b, os.Symlink(debian+"/sbin/xtables-nft-multi", dir+"/iptables"))
	harness.WriteFile(b, dir+"/daemon.json", `{"dns": ["127.0.0.1"], "deprecated-key-path": "`+dir+`/key.json"}`)
	daemon := exec.Command(debian+"/sbin/dockerd", "--config-file", dir+"/daemon.json", "--data-root", dir+"/data", "--host", "unix://"+dir+"/socket")
	daemon.Env = append(os.Environ(), "PATH="+dir+":"+debian+"/sbin:"+debian+"/bin:"+os.Getenv("PATH"))
	for _, directory := range libraries {
		daemon.Env = append(daemon.Env, "LD_LIBRARY_PATH="+directory, "XTABLES_LIBDIR="+directory+"/xtables")
	}
	var log harness.Buffer
	daemon.Stderr = &log
	if err := daemon.Start(); err != nil {
		b.Fatalf("%v: run make debian-docker", err)
	}
	b.Cleanup(func() {
		harness.Must(b, daemon.Process.Signal(syscall.SIGTERM))
		if err := daemon.Wait(); err != nil || b.Failed() {
			b.Errorf("dockerd: %v\n%s", err, &log)
		}
	})
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", dir+"/socket")
	}
	d := docker{&http.Client{Transport: &http.Transport{DialContext: dial}}}
	harness.Must(b, poll.Until(b.Context(), func() error { return d.call(b, http.MethodGet, "/_ping", "") }))
	archive := harness.ReadFile(b, filepath.Join(harness.Root(), "build", "images", "whoami.tar"))
	harness.Must(b, d.call(b, http.MethodPost, "/images/load", archive))
	return d
}

func (d docker) start(b *testing.B, n int) {
	concurrently(b, n, func(name string) error {
		if err := d.call(b, http.MethodPost, "/containers/create?name="+name, `{"Image": "`+image+`"}`); err != nil {
			return err
		}
		return d.call(b, http.MethodPost, "/containers/"+name+"/start", "")
	})
}

func (d docker) remove(b *testing.B, n int) {
	concurrently(b, n, func(name string) error { return d.call(b, http.MethodDelete, "/containers/"+name+"?force=true", "") })
}

func (d docker) call(b *testing.B, method, path, body string) error {
	request, err := http.NewRequestWithContext(b.Context(), method, "http://docker"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := d.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return err
}
