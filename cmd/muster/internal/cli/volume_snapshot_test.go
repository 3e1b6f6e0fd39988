package cli_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/internal/version"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/controllermanager"
)

// snapshotAgent is the agent of node n1. It fails for the volume tooBusy.
type snapshotAgent struct {
	agentv1.UnimplementedAgentServiceServer
	volumev1.UnimplementedSnapshotServiceServer

	mu      sync.Mutex
	tooBusy string
	batches []int
	deleted []string
	stored  []string
}

func (a *snapshotAgent) ListSnapshots(context.Context, *volumev1.ListSnapshotsRequest) (*volumev1.ListSnapshotsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &volumev1.ListSnapshotsResponse{Handles: slices.Sorted(slices.Values(a.stored))}, nil
}

func (a *snapshotAgent) Ping(context.Context, *agentv1.PingRequest) (*agentv1.PingResponse, error) {
	return &agentv1.PingResponse{Node: "n1", Ready: true}, nil
}

func (a *snapshotAgent) CreateSnapshots(_ context.Context, r *volumev1.CreateSnapshotsRequest) (*volumev1.CreateSnapshotsResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.batches = append(a.batches, len(r.GetSnapshots()))
	response := &volumev1.CreateSnapshotsResponse{}
	for _, s := range r.GetSnapshots() {
		if s.GetVolume() == a.tooBusy {
			return nil, status.Error(codes.FailedPrecondition, "the pause would be too long")
		}
		a.stored = append(a.stored, s.GetHandle())
		response.Snapshots = append(response.Snapshots, &volumev1.SnapshotInfo{Handle: s.GetHandle(), Time: timestamppb.Now()})
	}
	return response, nil
}

func (a *snapshotAgent) DeleteSnapshot(_ context.Context, r *volumev1.DeleteSnapshotRequest) (*volumev1.DeleteSnapshotResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deleted = append(a.deleted, r.GetHandle())
	a.stored = slices.DeleteFunc(a.stored, func(handle string) bool { return handle == r.GetHandle() })
	return &volumev1.DeleteSnapshotResponse{}, nil
}

// calls returns the sorted sizes of the batches, and the deleted handles.
func (a *snapshotAgent) calls() (batches []int, deleted []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(slices.Values(a.batches)), slices.Clone(a.deleted)
}

// snapshotCluster is an API server, a controller manager and a fake agent.
type snapshotCluster struct {
	*testing.T
	client *sdk.Client
	agent  *snapshotAgent
}

func startSnapshotCluster(t *testing.T, change ...func(*apiserver.Config)) snapshotCluster {
	c := snapshotCluster{t, startCluster(t, change...), &snapshotAgent{stored: []string{"old"}}}
	listener, server := bufconn.Listen(1<<16), grpc.NewServer()
	agentv1.RegisterAgentServiceServer(server, c.agent)
	volumev1.RegisterSnapshotServiceServer(server, c.agent)
	manager, err := controllermanager.New(controllermanager.Config{
		Client: c.client, Identity: "test", LeaseDuration: 2 * time.Minute, RenewDeadline: time.Minute,
		ProbeDial: func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) },
	})
	c.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(listener) })
	running.Go(func() {
		if err := manager.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { server.Stop(); running.Wait() })
	c.join()
	c.apply(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: now}, provisioner: muster.io/local}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: later}, provisioner: muster.io/local, volumeBindingMode: WaitForFirstConsumer}
---
{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: n1, namespace: kube-system}, storageClassName: local, capacity: 1Ti, nodeTopology: {matchLabels: {kubernetes.io/hostname: n1}}}`)
	return c
}

func (c snapshotCluster) join() {
	_, err := sdk.Create(c.Context(), c.client, &corev1.Node{
		Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"},
		Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}, DeclaredFeatures: nodefeatures.Declared(),
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			NodeInfo:   corev1.NodeSystemInfo{KubeletVersion: version.Kubernetes(version.Version)},
		},
	})
	c.must(err)
}

func (c snapshotCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c snapshotCluster) apply(text string) {
	c.Helper()
	if code, out, errs := run("apply", "-f", manifests(c.T, "%s", "---\n"+text)); code != 0 {
		c.Fatal(out, errs)
	}
}

func (c snapshotCluster) claim(name, class, size, source string) {
	c.Helper()
	c.apply(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, namespace: default},
  spec: {storageClassName: %s, accessModes: [ReadWriteOnce], resources: {requests: {storage: %s}}, %s}}`, name, class, size, source))
}

// volume waits until a PVC is bound.
func (c snapshotCluster) volume(claim string) (volume *corev1.PersistentVolume) {
	c.Helper()
	poll.NoError(c.T, func() error {
		pvc, err := sdk.Get[*corev1.PersistentVolumeClaim](c.Context(), c.client, "default", claim)
		if err == nil {
			volume, err = sdk.Get[*corev1.PersistentVolume](c.Context(), c.client, "", "pvc-"+string(pvc.UID))
		}
		return err
	})
	return volume
}

// fill does what the agent does once it has copied a volume's data.
func (c snapshotCluster) fill(claim string) {
	c.Helper()
	_, err := sdk.MergePatch[*corev1.PersistentVolume](c.Context(), c.client, "", c.volume(claim).Name, "",
		map[string]any{"metadata": map[string]any{"annotations": map[string]any{localvolume.AnnotationSource: nil}}})
	c.must(err)
}

func (c snapshotCluster) awaitEvent(name, text string) {
	c.Helper()
	poll.True(c.T, name+" has the event "+text, func() bool {
		page, err := sdk.List[*corev1.Event](c.Context(), c.client, sdk.ListOptions{Namespace: "default"})
		c.must(err)
		return slices.ContainsFunc(page.Items, func(e *corev1.Event) bool { return e.InvolvedObject.Name == name && strings.Contains(e.Message, text) })
	})
}

func deleteIn[T sdk.AnyObject](c snapshotCluster, name string) {
	c.Helper()
	c.must(sdk.Delete[T](c.Context(), c.client, "default", name, sdk.DeleteOptions{}))
}

func awaitGone[T sdk.AnyObject](c snapshotCluster, name string) {
	c.Helper()
	poll.True(c.T, name+" is gone", func() bool {
		_, err := sdk.Get[T](c.Context(), c.client, "default", name)
		return apierrors.IsNotFound(err)
	})
}

func fromSnapshot(name string) string {
	return "dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: " + name + "}"
}

// The steps share a cluster and one settle time.
func TestVolumeSnapshots(t *testing.T) {
	c := startSnapshotCluster(t)
	for _, name := range []string{"data", "wal", "busy"} {
		c.claim(name, "now", "2Gi", "")
		c.volume(name)
	}
	busy := c.volume("busy").Name
	c.agent.mu.Lock()
	c.agent.tooBusy = busy
	c.agent.mu.Unlock()
	c.apply(`{apiVersion: v1, kind: Pod, metadata: {name: db, namespace: default}, spec: {containers: [{name: c, image: db}],
  volumes: [{name: a, persistentVolumeClaim: {claimName: data}}, {name: b, persistentVolumeClaim: {claimName: wal}}]}}`)
	if code, _, errs := run("volume", "snapshot", "db", "--set", "first"); code != 0 || !strings.Contains(errs, "Installed the VolumeSnapshot CRDs") {
		t.Fatalf("without CRDs: code %d, %s", code, errs)
	}
	if code, out, errs := run("volume", "snapshot-api"); code != 0 {
		t.Fatal(out, errs)
	}
	c.claim("restored", "later", "2Gi", fromSnapshot("data-one"))
	c.awaitEvent("n1", "No VolumeSnapshotContent refers to 1 of the snapshots")

	var failing sync.WaitGroup
	failing.Go(func() {
		if code, _, errs := run("volume", "snapshot", "pvc/busy", "--set", "one"); code != 1 || !strings.Contains(errs, "the pause would be too long") {
			t.Errorf("a busy volume: code %d, %s", code, errs)
		}
	})
	code, out, errs := run("volume", "snapshot", "db", "--set", "one", "--timeout", "1m")
	failing.Wait()
	if code != 0 || out != "volumesnapshot/data-one ready\nvolumesnapshot/wal-one ready\n" {
		t.Fatal(out, errs)
	}
	c.snapshotIsRestoredAndOutlivesItsReader()
	c.failedSnapshotsReleaseTheirClaim()
	c.contentsCannotBeTakenOver()
	c.cloneHoldsItsSource()
	c.readinessFollowsTheData()
	if batches, _ := c.agent.calls(); !slices.Equal(batches, []int{1, 2, 2}) {
		t.Errorf("the agent got batches of %v snapshots, want the pod's volumes together and no retry", batches)
	}
}

func (c snapshotCluster) snapshotIsRestoredAndOutlivesItsReader() {
	snapshot, err := sdk.Get[*snapshotv1.VolumeSnapshot](c.Context(), c.client, "default", "data-one")
	c.must(err)
	handle, volume := "snapshot-"+string(snapshot.UID), c.volume("restored")
	if source, _ := localvolume.SourceOf(volume); source.Snapshot != handle || volumebinding.LocalHost(volume) != "n1" {
		c.Fatalf("the restored volume is %+v", volume)
	}
	c.claim("small", "later", "1Gi", fromSnapshot("data-one"))
	c.awaitEvent("small", "requires at least 2Gi")
	deleteIn[*snapshotv1.VolumeSnapshot](c, "data-one")
	c.awaitEvent("data-one", `being used to restore PersistentVolumeClaim "small"`)
	deleteIn[*corev1.PersistentVolumeClaim](c, "small")
	c.awaitEvent("data-one", volume.Name+" is being created from the snapshot")
	if _, deleted := c.agent.calls(); len(deleted) > 0 {
		c.Fatalf("%v was deleted while a volume waited for it", deleted)
	}
	c.fill("restored")
	awaitGone[*snapshotv1.VolumeSnapshot](c, "data-one")
	if _, deleted := c.agent.calls(); !slices.Contains(deleted, handle) {
		c.Errorf("the agent deleted %v, want %s", deleted, handle)
	}
}

func (c snapshotCluster) failedSnapshotsReleaseTheirClaim() {
	c.apply(`{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: classless, namespace: default},
  spec: {volumeSnapshotClassName: missing, source: {persistentVolumeClaimName: busy}}}`)
	c.awaitEvent("classless", `VolumeSnapshotClass "missing" not found`)
	deleteIn[*corev1.PersistentVolumeClaim](c, "busy")
	awaitGone[*corev1.PersistentVolumeClaim](c, "busy")
	deleteIn[*snapshotv1.VolumeSnapshot](c, "busy-one")
	awaitGone[*snapshotv1.VolumeSnapshot](c, "busy-one")
}

func (c snapshotCluster) contentsCannotBeTakenOver() {
	const snapshot = "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: %s, namespace: default}, spec: {source: {volumeSnapshotContentName: kept}}}"
	c.apply(`{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotContent, metadata: {name: kept},
  spec: {driver: local.muster.io, deletionPolicy: Retain, source: {snapshotHandle: n1/old}, volumeSnapshotRef: {namespace: default, name: owner}}}`)
	c.apply(fmt.Sprintf(snapshot, "other"))
	c.awaitEvent("other", "is bound to a different snapshot")
	c.claim("unrelated", "later", "2Gi", fromSnapshot("other"))
	c.awaitEvent("unrelated", `VolumeSnapshot "other" is not ready`)
	c.apply(fmt.Sprintf(snapshot, "owner"))
	c.claim("imported", "later", "2Gi", fromSnapshot("owner"))
	if source, _ := localvolume.SourceOf(c.volume("imported")); source.Snapshot != "old" {
		c.Errorf("the source is %+v", source)
	}
	c.fill("imported")
	deleteIn[*snapshotv1.VolumeSnapshot](c, "owner")
	awaitGone[*snapshotv1.VolumeSnapshot](c, "owner")
	if _, deleted := c.agent.calls(); slices.Contains(deleted, "old") {
		c.Error("a retained snapshot was deleted")
	}
}

func (c snapshotCluster) cloneHoldsItsSource() {
	c.claim("clone", "later", "2Gi", "dataSource: {kind: PersistentVolumeClaim, name: wal}")
	if source, _ := localvolume.SourceOf(c.volume("clone")); source.Volume != c.volume("wal").Name {
		c.Errorf("the source is %+v", source)
	}
	deleteIn[*corev1.PersistentVolumeClaim](c, "wal")
	c.awaitEvent("wal", `being cloned to PersistentVolumeClaim "clone"`)
	c.fill("clone")
	awaitGone[*corev1.PersistentVolumeClaim](c, "wal")
}

func (c snapshotCluster) readinessFollowsTheData() {
	await := func(problem string) {
		c.Helper()
		poll.True(c.T, "the snapshot's error is "+problem, func() bool {
			s, err := sdk.Get[*snapshotv1.VolumeSnapshot](c.Context(), c.client, "default", "wal-one")
			c.must(err)
			if s.Status.Error == nil {
				return problem == "" && *s.Status.ReadyToUse
			}
			return problem != "" && !*s.Status.ReadyToUse && strings.Contains(*s.Status.Error.Message, problem)
		})
	}
	leave := func() {
		c.must(sdk.Delete[*corev1.Node](c.Context(), c.client, "", "n1", sdk.DeleteOptions{}))
		await("has left the cluster")
	}
	leave()
	c.join()
	await("")
	leave()
	c.agent.mu.Lock()
	c.agent.stored = nil // A new machine has taken the name.
	c.agent.mu.Unlock()
	c.join()
	await("data is missing")
}
