//go:build long

package registry_test

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

var (
	builds = flag.Int("builds", 300, "how often TestManyBuilds builds and uploads its image")
	every  = flag.Int("every", 25, "how many builds TestManyBuilds uploads for each that Compose deploys; it needs ten deployments")
)

func TestMain(m *testing.M) { harness.Main(m) }

// payload is the size of the layer that each build adds, in bytes.
const payload = 1 << 20

// project returns a shell in the directory of the Compose project "shop".
func project(t *testing.T, c *harness.Cluster) harness.Shell {
	t.Helper()
	path := strings.Join([]string{
		filepath.Join(harness.Root(), "integration/e2e/registry/testdata"), filepath.Dir(harness.Muster()), os.Getenv("PATH"),
	}, ":")
	base := filepath.Join(harness.Root(), "build/images/busybox.tar")
	shell := c.Shell(t, "PATH="+path, "BASE="+base, "ARCHITECTURE="+runtime.GOARCH)
	shell.Must(t, `echo 'FROM busybox' >Dockerfile; cat >compose.yaml <<END
name: shop
services:
  web: {build: ., command: [sleep, "9999"], stop_grace_period: 0s}
END`)
	return shell
}

func deploy(t *testing.T, shell harness.Shell, version int) {
	t.Helper()
	shell.Must(t, fmt.Sprintf("echo v%d. >version; head -c %d /dev/urandom >payload; muster compose up -d --build --builder podman", version, payload))
}

// upload pushes a build that is never deployed to one server, with another client than Muster's.
func upload(t *testing.T, transport http.RoundTripper, server string) {
	t.Helper()
	image, err := random.Image(payload, 1)
	harness.Must(t, err)
	id, err := image.ConfigName()
	harness.Must(t, err)
	tag, err := name.NewTag(server + ":6443/muster.internal/shop/web:" + id.Hex)
	harness.Must(t, err)
	harness.Must(t, remote.Write(tag, image, remote.WithContext(t.Context()), remote.WithTransport(transport)))
}

// stored returns the size of each file in a server's registry, by the digits of its digest.
func stored(t *testing.T, c *harness.Cluster, server int) (sizes map[string]int64, total int64) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(c.Dir, fmt.Sprint("server", server), "images/*/sha256/*"))
	harness.Must(t, err)
	sizes = map[string]int64{}
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			sizes[filepath.Base(file)] = info.Size()
			total += info.Size()
		}
	}
	return sizes, total
}

// repeat runs a command until stop is called, which returns how often it ran.
func repeat(t *testing.T, shell harness.Shell, command string) (stop func() int) {
	ctx, cancel := context.WithCancel(t.Context())
	var runs int
	var loop sync.WaitGroup
	loop.Go(func() {
		for ; ctx.Err() == nil; runs++ {
			if out, err := shell.Run(context.WithoutCancel(ctx), command); err != nil {
				t.Errorf("%s: %v\n%s", command, err, out)
			}
		}
	})
	stop = func() int {
		cancel()
		loop.Wait()
		return runs
	}
	t.Cleanup(func() { stop() })
	return stop
}

var digests = regexp.MustCompile(`sha256:([0-9a-f]{64})`)

// TestManyBuilds deploys builds while another client loads one tag, and a third prunes on each server in turn.
func TestManyBuilds(t *testing.T) {
	c := harness.NewCluster(t, 3, 1)
	shell := project(t, c)
	kubectl := harness.OwnKubectl()
	loads := repeat(t, c.Shell(t), fmt.Sprintf(`set -e; head -c %d /dev/urandom >file
muster image pack --image other:1 --file file:/file --output other.tar; muster image load other.tar; sleep 5`, payload))
	servers := strings.Fields(shell.Must(t, kubectl+` get endpointslice kubernetes -o jsonpath='{.endpoints[*].addresses[0]}'`))
	prunes := repeat(t, c.Shell(t), fmt.Sprintf(`set -e; muster image prune
for server in %s; do %s --server https://$server:6443 delete --raw /v2/_unused; sleep 2; done`, strings.Join(servers, " "), kubectl))
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	harness.Must(t, err)
	transport, err := rest.TransportFor(config)
	harness.Must(t, err)
	var peak int64
	for version := 1; version <= *builds; version++ {
		if version%*every == 0 {
			deploy(t, shell, version)
		} else {
			upload(t, transport, servers[version%len(servers)])
		}
		_, total := stored(t, c, 1+version%3)
		peak = max(peak, total)
	}
	t.Logf("%d builds, %d loads, %d rounds of prunes; at most %d MiB", *builds, loads(), prunes(), peak>>20)
	t.Log(shell.Must(t, "muster image prune"))
	for server := 1; server <= len(servers); server++ {
		// Eleven ReplicaSets, the ten newest builds, the base image and the loaded image, with a margin.
		if _, total := stored(t, c, server); total > 28*payload {
			t.Errorf("server %d has %d MiB of images", server, total>>20)
		}
	}
	record := shell.Must(t, kubectl+` -n shop get configmap muster-application.compose.shop -o jsonpath='{.data.record\.json}'`)
	revisions := digests.FindAllStringSubmatch(strings.Join(regexp.MustCompile(`"images":\[[^]]*`).FindAllString(record, -1), ""), -1)
	if len(revisions) != 10 {
		t.Fatalf("%d revisions in %s", len(revisions), record)
	}
	for _, image := range revisions {
		manifest := shell.Must(t, kubectl+" get --raw /v2/muster.internal/shop/web/manifests/"+image[0])
		for server := 1; server <= len(servers); server++ {
			sizes, _ := stored(t, c, server)
			for _, file := range append(digests.FindAllStringSubmatch(manifest, -1), image) {
				if sizes[file[1]] == 0 {
					t.Errorf("server %d lacks %s of %s", server, file[0], image[0])
				}
			}
		}
	}
	oldest := *builds / *every - 9
	shell.Must(t, fmt.Sprint("muster undo application/shop -n shop --yes --to-revision ", oldest))
	shell.Wait(t, "muster compose exec -T web cat /version", fmt.Sprintf("v%d.", oldest**every))
}

// TestRestoreAfterACollection restores a deleted project. Its image stays for a backup without images, and otherwise
// returns from the backup.
func TestRestoreAfterACollection(t *testing.T) {
	for kind, withImages := range map[string]bool{"state": false, "images": true} {
		t.Run(kind, func(t *testing.T) {
			flags := []string{"--extra-server-flag=--history-days=0"}
			if withImages {
				flags = append(flags, "--extra-server-flag=--backup-to="+t.TempDir())
			}
			c := harness.NewCluster(t, 1, 1, flags...)
			shell := project(t, c)
			deploy(t, shell, 1)
			before, _ := stored(t, c, 1)
			shell.Must(t, "muster backup now; "+harness.OwnKubectl()+" delete namespace shop")
			t.Log(shell.Must(t, "muster image prune --all --yes"))
			if after, _ := stored(t, c, 1); (len(after) == 0) != withImages {
				t.Fatalf("%d of %d files remain", len(after), len(before))
			}
			t.Log(shell.Must(t, "muster backup restore --namespace shop"))
			poll.True(t, "the image is complete", func() bool {
				after, _ := stored(t, c, 1)
				return len(after) == len(before)
			})
			shell.Wait(t, "muster compose exec -T web cat /version", "v1.")
		})
	}
}
