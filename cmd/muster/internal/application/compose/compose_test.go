package compose_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/sdk"
)

type options = compose.UpOptions

const shop = `
services:
  db: {image: healthy, volumes: ["data:/data"]}
  cache: {image: healthy}
  migrate: {image: succeeds, depends_on: {db: {condition: service_healthy}}}
  web:
    image: runs
    depends_on: {migrate: {condition: service_completed_successfully}, cache: {condition: service_healthy, restart: true}}
volumes: {data: }
`

func TestOrder(t *testing.T) {
	simulate(t, func(c *cluster) {
		start := time.Now()
		c.must(c.up(shop, options{}))
		if took := time.Since(start); took < 10*time.Second || took > 13*time.Second {
			c.Errorf("took %v, want one health check and one task", took)
		}
		c.expect("+cache +db +migrate +web")
		c.must(c.up(shop, options{}))
		c.expect("-migrate +migrate")
		c.must(c.client().Restart(c.Context(), nil, []string{"cache"}, true))
		c.expect("+cache -cache +web -web")
		c.must(c.up(shop, options{Services: []string{"web", "cache"}, NoDeps: true}))
		c.expect("")
		c.must(c.up(shop, options{Services: []string{"db"}, ForceRecreate: true}))
		c.expect("+db -db")
		c.down(nil, compose.DownOptions{Services: []string{"db", "migrate", "web"}})
		c.expect("-migrate -web -db") // The pod of web outlasts its stopped container.
		c.equal(names[*corev1.Service](c), "cache")
		c.equal(names[*corev1.PersistentVolumeClaim](c), "data")
	})
}

func TestFailures(t *testing.T) {
	for _, test := range []struct {
		db, condition, want string
		within              time.Duration
	}{
		{"image: unhealthy", "healthy", "Container db runs, but fails its health check: refused.\n    | last words\nnot started or updated: web", 6},
		{"image: fails", "completed_successfully", "Container db exited with code 3 right after it started.\n    | last words", 6},
		{"image: succeeds, restart: 'no'", "healthy", "has no health check", 1},
		{"image: crashes", "started", "Container db exited with code 2", 2},
		{"image: crashes, restart: always", "started", "Container db exited with code 2", 17},
		{"image: missing", "started", "Pulling image missing failed", 1},
		{"image: forbidden", "started", "cannot run on node : forbidden sysctl", 3},
		{"image: huge", "started", "cannot be scheduled: Insufficient memory", 11},
		{"image: starting", "healthy", "is running, but not healthy yet\n    | last words", 21},
	} {
		t.Run(test.db, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				start := time.Now()
				file := fmt.Sprintf("services: {db: {%s}, web: {image: runs, depends_on: {db: {condition: service_%s}}}}",
					test.db, test.condition)
				c.fails(c.up(file, options{WaitTimeout: 20 * time.Second}), "service db: "+test.want)
				if took := time.Since(start); took > test.within*time.Second {
					c.Errorf("took %v", took)
				}
			})
		})
	}
}

func TestServiceMayRecoverIfDockerWouldRestartIt(t *testing.T) {
	simulate(t, func(c *cluster) { c.must(c.up("services: {web: {image: recovers, restart: always}}", options{})) })
}

func TestSleepingServiceIsRunning(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {web: {image: sleeps}}", options{WaitTimeout: time.Minute}))
		_, err := c.client().RunningContainers(c.Context(), "web", 0, false)
		c.must(err)
	})
}

func TestUpLetsNodesWithdrawOldPods(t *testing.T) {
	simulate(t, func(c *cluster) {
		// update returns how long the command ran after the new pod had become healthy.
		update := func() time.Duration {
			c.must(c.up("services: {web: {image: healthy}}", options{ForceRecreate: true}))
			ended := time.Now()
			time.Sleep(time.Nanosecond) // The fake controller finishes its pass.
			created := slices.MaxFunc(slices.Collect(maps.Values(c.born)), time.Time.Compare)
			return ended.Sub(created) - 5*time.Second
		}
		update()
		if delay := update(); delay != 0 {
			c.Errorf("the command waited for %v without a terminating pod", delay)
		}
		old := list[*corev1.Pod](c.Context(), c)[0]
		old.Finalizers = []string{"example.com/slow"}
		_, err := c.api.Transact(c.Context(), sdk.UpdateOp(old))
		c.must(err)
		if delay := update(); delay < 400*time.Millisecond || delay > time.Second {
			c.Errorf("a terminating pod delayed the command by %v, want half a second", delay)
		}
	})
}

func TestWithoutWait(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := c.load(`
services:
  db: {image: starting}
  seed: {image: fails}
  web: {image: starting, depends_on: {db: {condition: service_started}, seed: {condition: service_completed_successfully, required: false}}}`)
		c.must(errorOf(c.client().Up(c.Context(), *file, options{})))
		c.expect("+db +seed +web")
	})
}

func TestUpEndsIfTheServersStop(t *testing.T) {
	simulate(t, func(c *cluster) {
		time.AfterFunc(3*time.Second, func() { c.fake.Stop("s1") })
		c.fails(c.up("services: {db: {image: starting}}", options{}), "no server responded")
	})
}

func TestPruning(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := func(value, more string) string {
			return fmt.Sprintf("services:\n  web: {image: runs, environment: {A: %s}}\n%s", value, more)
		}
		secrets := func(want int) {
			t.Helper()
			got := slices.DeleteFunc(list[*corev1.Secret](c.Context(), c), func(s *corev1.Secret) bool { return application.IsRecord(s) })
			if len(got) != want {
				c.Errorf("got %d Secrets, want %d: %q", len(got), want, names[*corev1.Secret](c))
			}
		}
		c.must(c.up(file("one", "  old: {image: runs, environment: {B: b}}"), options{}))
		first := names[*appsv1.ReplicaSet](c)[1]
		c.must(c.up(file("two", ""), options{}))
		secrets(3) // A revision and an orphan keep theirs.
		c.must(sdk.Delete[*appsv1.ReplicaSet](c.Context(), c.api, namespace, first, sdk.DeleteOptions{}))
		c.must(c.up(file("two", "  old: {image: runs, profiles: [debug]}"), options{RemoveOrphans: true}))
		secrets(2)
		c.must(c.up(file("two", ""), options{RemoveOrphans: true}))
		secrets(1)
		c.equal(names[*corev1.Service](c), "web")
		c.must(c.up("services: {web: {image: succeeds, restart: 'no'}}", options{}))
		secrets(0)
		c.equal(names[*appsv1.Deployment](c), "")
		c.equal(names[*batchv1.Job](c), "web")
	})
}

func TestChecksChangeNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		_, _ = sdk.Create(c.Context(), c.api, &corev1.Service{Namespace: namespace, Name: "web"})
		other, _ := sdk.Create(c.Context(), c.api, &corev1.Service{Namespace: "blog", Name: "site"})
		other.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1", Ports: []corev1.PortStatus{{Port: 8080}}}}
		_, _ = sdk.UpdateStatus(c.Context(), c.api, other)
		c.write("docker", "#!/bin/sh\necho shop_data")
		err := c.up(`
services: {web: {image: runs, ports: ["8080:80"], volumes: ["data:/data", "media:/media"]}}
volumes: {data: , media: {external: true}}`, options{Command: "up"})
		c.fails(err, "service/web exists, but is not part of this project", "port 8080/TCP of the nodes belongs to", "blog/site",
			"external volume media does not exist", "the docker volume shop_data exists", "up --docker-volumes import")
		c.equal(names[*corev1.ConfigMap](c), "")
	})
}

func TestDryRunHidesSecrets(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {web: {image: runs, build: ., command: [--password, %s], environment: {PASSWORD: %[1]s}}}"
		c.must(c.up(fmt.Sprintf(file, "first-value"), options{NoBuild: true, NoStart: true, DryRun: true}))
		if out := c.output.String(); strings.Contains(out, "first-value") ||
			strings.Contains(out, "Zmlyc3Q") || !strings.Contains(out, "(hidden)") {
			c.Error(out)
		}
		c.equal(names[*corev1.Secret](c), "")
	})
}

func TestNodeIsRememberedAfterDown(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {web: {image: runs, volumes: ['/srv/data:/data']}}"
		c.fails(c.up(file, options{}), "--node")
		_, _ = sdk.Create(c.Context(), c.api, &corev1.Node{Name: "n1"})
		c.must(c.up(file, options{}))
		c.down(nil, compose.DownOptions{Volumes: true})
		_, _ = sdk.Create(c.Context(), c.api, &corev1.Node{Name: "n0"})
		c.must(c.up(file, options{}))
		if affinity := list[*appsv1.Deployment](c.Context(), c)[0].Spec.Template.Spec.Affinity.String(); !strings.Contains(affinity, "n1") {
			c.Error(affinity)
		}
	})
}

func TestDownDeletesOnlyItsOwnVolumes(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `
services:
  db: {image: runs, volumes: ["data:/data", "media:/media", "shared:/shared"]}
  tool: {image: runs, volumes: ["shared:/shared"]}
volumes: {data: , shared: , media: {external: %v}}`
		c.must(c.up(fmt.Sprintf(file, false), options{}))
		c.must(c.up(fmt.Sprintf(file, true), options{}))
		c.down(nil, compose.DownOptions{Volumes: true, Services: []string{"db"}})
		c.equal(names[*corev1.PersistentVolumeClaim](c), "media shared")
		c.down(nil, compose.DownOptions{Volumes: true})
		c.equal(names[*corev1.PersistentVolumeClaim](c), "media")
		c.equal(names[*corev1.ConfigMap](c), "")
	})
}
