package stateful_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
)

const shopManifest = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      automountServiceAccountToken: false
      nodeSelector: {kubernetes.io/hostname: %s}
      containers: [{name: db, image: "db:1", command: [linger, "5"], volumeMounts: [{name: data, mountPath: /var/lib/db/data}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`

const shopClaim = "data-db-0"

// shop is a cluster with one database, whose data is one file.
type shop struct {
	*cluster
	// file is the path of that file in the volume of the newest container.
	file atomic.Pointer[string]
}

type shopRuntime struct {
	*fake.Runtime
	shop *shop
}

func (r shopRuntime) CreateAndStart(ctx context.Context, uid string, config runtime.ContainerConfig) (runtime.Container, error) {
	r.shop.file.Store(new(filepath.Join(hostDir(config.Mounts), "row")))
	return r.Runtime.CreateAndStart(ctx, uid, config)
}

// withShop runs a test on a database that has the data "first".
func withShop(t *testing.T, trashDays int, test func(*shop)) {
	randtest.Bubble(t, func(t *testing.T) {
		s := &shop{cluster: &cluster{t: t, ctx: t.Context()}}
		s.Cluster = sim.NewPrepared(t, 1, nodes, func(simulated *sim.Cluster) {
			s.prepare(simulated)
			for _, n := range simulated.Nodes {
				configure := n.Configure
				n.Configure = func(config *agent.Config) {
					configure(config)
					config.Runtime = shopRuntime{n.Runtime, s}
					config.TrashDays = trashDays
				}
			}
		})
		must(clusterv1.NewClusterServiceClient(s.Client.Conn()).RaiseFeatureLevel(s.ctx, &clusterv1.RaiseFeatureLevelRequest{}))
		s.deploy(0)
		s.write("first")
		test(s)
	})
}

func (s *shop) run(stdin string, args ...string) string {
	s.t.Helper()
	stdout, stderr, err := s.user.Run(s.ctx, stdin, args...)
	if err != nil {
		s.t.Fatalf("%v: %v\n%s", args, err, stderr)
	}
	return stdout
}

func (s *shop) deploy(node int) {
	s.t.Helper()
	s.run(fmt.Sprintf(shopManifest, s.Nodes[node].Name), "apply", "-n", "shop", "-f", "-", "--wait")
}

func (s *shop) write(data string) { s.check(os.WriteFile(*s.file.Load(), []byte(data), 0o600)) }

func (s *shop) claims() []*corev1.PersistentVolumeClaim {
	return must(sdk.List[*corev1.PersistentVolumeClaim](s.ctx, s.Client, sdk.ListOptions{Namespace: "shop"})).Items
}

func (s *shop) volume() *corev1.PersistentVolume {
	return must(sdk.Get[*corev1.PersistentVolume](s.ctx, s.Client, "", s.claims()[0].Spec.VolumeName))
}

// expect waits until the database runs with the data, and the namespace has that many PVCs.
func (s *shop) expect(data string, claims int) {
	s.t.Helper()
	s.Eventually(2*time.Minute, func(ctx context.Context) error {
		pod, err := sdk.Get[*corev1.Pod](ctx, s.Client, "shop", "db-0")
		if err != nil {
			return err
		}
		got, err := os.ReadFile(*s.file.Load())
		if err == nil && (string(got) != data || !sim.IsReady(pod) || len(s.claims()) != claims) {
			return fmt.Errorf("data %q in a %s pod with %d PVCs, want %q and %d", got, pod.Status.Phase, len(s.claims()), data, claims)
		}
		return err
	})
}

func (s *shop) expectIn(claim, data string) {
	s.t.Helper()
	if !strings.Contains(s.run("", "volume", "export", claim, "-", "-n", "shop"), data) {
		s.t.Errorf("PVC %s lacks the data %q", claim, data)
	}
}

// restoreArgs returns the command that restores the newest point of a source.
func (s *shop) restoreArgs(source string, flags ...string) []string {
	s.t.Helper()
	history := s.run("", "volume", "history", shopClaim, "-n", "shop")
	for word := range strings.FieldsSeq(history) {
		if strings.HasPrefix(word, source+"/") {
			return append([]string{"volume", "restore", shopClaim, word, "-n", "shop", "--yes", "--timeout=3m"}, flags...)
		}
	}
	s.t.Fatalf("no restore point is from the %s:\n%s", source, history)
	return nil
}

func (s *shop) restore(source string, flags ...string) string {
	s.t.Helper()
	return s.run("", s.restoreArgs(source, flags...)...)
}

func (s *shop) deleteNamespace() {
	s.check(sdk.Delete[*corev1.Namespace](s.ctx, s.Client, "", "shop", sdk.DeleteOptions{}))
	time.Sleep(30 * time.Second)
	listed := must(recoveryv1.NewRecoveryServiceClient(s.Client.Conn()).ListPoints(s.ctx, &recoveryv1.ListPointsRequest{Deleted: true}))
	if len(listed.GetPoints()) == 0 {
		s.t.Fatalf("the deleted PVC is not listed: %v", listed)
	}
}

func TestRestoreFromEachSource(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		s.run("", "volume", "snapshot-api")
		s.run("", "volume", "snapshot", "db-0", "-n", "shop")
		s.write("third")
		standby := map[string]any{"metadata": map[string]any{"annotations": map[string]string{localvolume.AnnotationStandby: "true"}}}
		must(sdk.MergePatch[*corev1.PersistentVolume](s.ctx, s.Client, "", s.volume().Name, "", standby))

		plan := s.restore("snapshot", "--in-place", "--dry-run")
		if !strings.Contains(plan, "restored data: db-0.") || !strings.Contains(plan, "goes to the trash") {
			s.t.Errorf("the plan lacks the pod or the trash:\n%s", plan)
		}
		if strings.Contains(plan, "Warning") {
			s.t.Errorf("the plan has a needless warning:\n%s", plan)
		}
		s.restore("backup")
		s.expectIn(shopClaim+"-restored", "first")
		s.restore("snapshot")
		s.expectIn(shopClaim+"-restored-2", "second")
		s.expect("third", 3)

		for _, step := range [][2]string{{"snapshot", "second"}, {"trash", "third"}, {"backup", "first"}, {"trash", "third"}} {
			s.restore(step[0], "--in-place")
			s.expect(step[1], 3)
		}
		if localvolume.PlacementOf(s.volume()).Standby == "" {
			s.t.Error("the restored volume has no standby")
		}
	})
}

func TestRestoreAfterTheNamespaceIsGone(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		s.deleteNamespace()
		s.restore("trash")
		s.deploy(0)
		s.expect("second", 1)

		s.deleteNamespace()
		s.deploy(1)
		s.restore("trash", "--in-place")
		s.expect("second", 1)
		if host := volumebinding.LocalHost(s.volume()); host != s.Nodes[1].Name {
			s.t.Errorf("the data is on %s, not on the pod's node", host)
		}

		s.deleteNamespace()
		s.deploy(1)
		s.restore("trash") // The data leaves the trash, so its copy must be a restore point.
		s.restore("pvc", "--in-place")
		s.expect("second", 2)

		s.deleteNamespace()
		s.restore("backup")
		s.deploy(1)
		s.expect("first", 1)
	})
}

func TestRestoreOutlivesItsClientAndItsServer(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		for _, delay := range []time.Duration{0, 3 * time.Second} { // Before and after the exchange.
			s.write("second")
			s.restore("backup", "--in-place", "--wait=false")
			time.Sleep(delay)
			s.Servers[0].Kill()
			s.Servers[0].Start()
			s.Servers[0].WaitReady()
			s.expect("first", 1)
		}
	})
}

func TestReplacedDataStaysWithoutATrash(t *testing.T) {
	withShop(t, 0, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		s.restore("backup", "--in-place")
		s.expect("first", 2)
		s.expectIn(shopClaim+"-swap", "second")
		s.restore("pvc", "--in-place")
		s.expect("second", 3)
	})
}

func TestRestoreOfALostVolumeLeavesNoProblem(t *testing.T) {
	for trashDays, claims := range map[int]int{7: 1, 0: 2} {
		withShop(t, trashDays, func(s *shop) {
			s.run("", "backup", "now")
			s.check(os.RemoveAll(s.volume().Annotations[localvolume.AnnotationPath]))
			s.Eventually(5*time.Minute, func(ctx context.Context) error {
				_, _, err := s.user.Run(ctx, "", "backup")
				if err == nil || !strings.Contains(err.Error(), "shop/"+shopClaim) {
					return fmt.Errorf("muster backup does not fail for the lost volume: %w", err)
				}
				return nil
			})
			s.restore("backup", "--in-place")
			s.expect("first", claims)
			time.Sleep(3 * time.Minute)
			s.run("", "backup", "now")
			ctx, cancel := context.WithCancel(s.ctx)
			defer cancel()
			stream := must(viewv1.NewViewServiceClient(s.Client.Conn()).WatchProblems(ctx, &viewv1.WatchProblemsRequest{}))
			if problems := must(stream.Recv()).String(); strings.Contains(problems, "-swap") {
				s.t.Errorf("with %d days in the trash: %s", trashDays, problems)
			}
		})
	}
}

func TestRestoreWarnsOfPodsThatCannotReturn(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		labels := map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}
		must(sdk.MergePatch[*corev1.Namespace](s.ctx, s.Client, "", "shop", "", map[string]any{"metadata": map[string]any{"labels": labels}}))
		plan := s.restore("backup", "--in-place", "--dry-run")
		if !strings.Contains(plan, "db-0 may not start again") {
			s.t.Errorf("the plan lacks the warning:\n%s", plan)
		}
	})
}

func TestReplacedDataStaysIfTheTrashEndsMeanwhile(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		s.restore("backup", "--in-place", "--wait=false")
		time.Sleep(3 * time.Second) // The former pod is terminating.
		node := s.Nodes[0]
		node.Stop()
		configure := node.Configure
		node.Configure = func(config *agent.Config) {
			configure(config)
			config.TrashDays = 0
		}
		node.Start()
		time.Sleep(30 * time.Second)
		s.expect("first", 2)
		s.expectIn(shopClaim+"-swap", "second")
	})
}

func TestRejectedAndCancelledRestoresChangeNothing(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		rejects := func(want string, flags ...string) {
			_, _, err := s.user.Run(s.ctx, "", s.restoreArgs("backup", flags...)...)
			if err == nil || !strings.Contains(err.Error(), want) {
				s.t.Errorf("%v: got %v, want %q", flags, err, want)
			}
		}
		rejects("choose another name", "--as", shopClaim)
		rejects("lowercase letters", "--as", "Not/A/Name")

		cordon := func(on bool) {
			must(sdk.MergePatch[*corev1.Node](s.ctx, s.Client, "", s.Nodes[0].Name, "", map[string]any{"spec": map[string]bool{"unschedulable": on}}))
		}
		cordon(true)
		rejects("is cordoned", "--in-place")
		cordon(false)

		s.restore("backup", "--in-place", "--wait=false")
		s.check(sdk.Delete[*corev1.PersistentVolumeClaim](s.ctx, s.Client, "shop", shopClaim+"-swap", sdk.DeleteOptions{}))
		time.Sleep(20 * time.Second)
		s.expect("second", 1)

		bare := &corev1.Pod{Spec: must(sdk.Get[*corev1.Pod](s.ctx, s.Client, "shop", "db-0")).Spec}
		bare.Namespace, bare.Name = "shop", "bare"
		must(sdk.Create(s.ctx, s.Client, bare))
		rejects("pod bare uses the PVC", "--in-place")
		s.expect("second", 1)
	})
}
