package transfer_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/agent/volume/transfer"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

const handle = "pvc-uid"

// node has one volume of 64 KiB, and stands in for the API and the replicas.
type node struct {
	persistent.API
	*transfer.Service
	local   directory.Driver
	pv      *corev1.PersistentVolume
	pods    []string
	lost    error
	podsDir string
	// captured counts the captures that are not released.
	captured int
}

func newNode(t *testing.T) *node {
	claim := &corev1.PersistentVolumeClaim{}
	claim.UID, claim.Spec.Resources.Requests = "uid", corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("64Ki")}
	n := &node{local: directory.Driver{Dir: t.TempDir()}, pv: volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "node")}
	n.podsDir = t.TempDir()
	n.restart()
	return n
}

func (n *node) restart() {
	n.Service = transfer.New(transfer.Config{
		PodsDir:  n.podsDir,
		Exchange: func(dir string, _ *corev1.PersistentVolume) (string, error) { return "", n.local.Exchange(dir, handle) },
		Host:     "node", Local: n.local, API: n, Replicas: replicas{n}, Wake: func(*corev1.PersistentVolume) {},
		Locked: func(_ context.Context, _ string, do func([]string) error) error { return do(n.pods) },
		Write:  func(ctx context.Context, _ space.Request, do func(context.Context) error) error { return do(ctx) },
		Capture: func(context.Context, []string) ([]snapshot.Tree, func(), error) {
			n.captured++
			return []snapshot.Tree{{Dir: n.local.Path(handle)}}, func() { n.captured-- }, nil
		},
	})
}

func (n *node) Volume(context.Context, string) (*corev1.PersistentVolume, error) {
	return n.pv.DeepCopy(), nil
}

func (n *node) Annotate(_ context.Context, _ string, annotations map[string]string) error {
	maps.Copy(n.pv.Annotations, annotations)
	return nil
}

type replicas struct{ *node }

func (replicas) Gate(context.Context, *corev1.Pod, *corev1.PersistentVolume) error { return nil }
func (r replicas) Intact(string) error                                             { return r.lost }
func (replicas) Overwriting(string) error                                          { return nil }

// files lists everything in the volumes directory.
func (n *node) files() string {
	var all []string
	_ = filepath.WalkDir(n.local.Dir, func(path string, _ os.DirEntry, _ error) error {
		all = append(all, strings.TrimPrefix(path, n.local.Dir))
		return nil
	})
	return strings.Join(all[1:], " ")
}

// upload is the stream of an import. It calls midway before its last message.
type upload struct {
	grpc.ServerStream
	steps  []*transferv1.ImportRequest
	midway func()
	// delay precedes each message with data.
	delay time.Duration
}

func (*upload) Context() context.Context              { return context.Background() }
func (*upload) Send(*transferv1.UnpackResponse) error { return nil }

func (u *upload) Recv() (*transferv1.UnpackRequest, error) {
	if len(u.steps) == 0 {
		return nil, io.EOF
	}
	if len(u.steps) == 1 && u.midway != nil {
		u.midway()
	}
	step := u.steps[0]
	u.steps = u.steps[1:]
	if len(step.GetData()) > 0 {
		time.Sleep(u.delay)
	}
	return &transferv1.UnpackRequest{Volume: &transferv1.Volume{ClaimUid: "uid"}, Step: step}, nil
}

func newUpload(overwrite bool, name string, size int) *upload {
	var data bytes.Buffer
	w := tar.NewWriter(&data)
	_ = w.WriteHeader(&tar.Header{Name: name, Size: int64(size), Mode: 0o755, Uid: os.Geteuid(), Gid: os.Getegid()})
	_, _ = w.Write(bytes.Repeat([]byte("x"), size))
	w.Close()
	return &upload{steps: []*transferv1.ImportRequest{
		{Start: &transferv1.ImportStart{Overwrite: overwrite}}, {Data: data.Bytes()}, {Commit: true},
	}}
}

// trickle divides the archive into messages that take a total time to arrive.
func (u *upload) trickle(messages int, total time.Duration) {
	data, commit := u.steps[1].GetData(), u.steps[2]
	u.steps, u.delay = u.steps[:1], total/time.Duration(messages)
	for part := range slices.Chunk(data, len(data)/messages) {
		u.steps = append(u.steps, &transferv1.ImportRequest{Data: part})
	}
	u.steps = append(u.steps, commit)
}

func TestSlowImportWithinTheLimits(t *testing.T) {
	for messages, total := range map[int]time.Duration{1: time.Hour - time.Second, 16: 12*time.Hour - time.Second} {
		synctest.Test(t, func(t *testing.T) {
			u, begin := newUpload(false, "new", 1), time.Now()
			u.trickle(messages, total)
			if err := newNode(t).Unpack(u); err != nil || time.Since(begin) != total {
				t.Errorf("after %v: %v", time.Since(begin), err)
			}
		})
	}
}

// download is the stream of an export whose client begins to read at a time.
type download struct {
	grpc.ServerStream
	reads    time.Time
	messages int
}

func (*download) Context() context.Context { return context.Background() }

func (d *download) Send(*transferv1.PackResponse) error {
	time.Sleep(time.Until(d.reads))
	d.messages++
	return nil
}

func TestExportEndsAtItsTimeLimit(t *testing.T) {
	for stall, fails := range map[time.Duration]bool{12*time.Hour - time.Second: false, 12*time.Hour + time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			n, d := newNode(t), &download{reads: time.Now().Add(stall)}
			dir := n.local.Path(handle)
			if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(dir+"/file", bytes.Repeat([]byte("x"), 4<<20), 0o600)); err != nil {
				t.Fatal(err)
			}
			err := n.Pack(&transferv1.PackRequest{Volume: &transferv1.Volume{ClaimUid: "uid"}}, d)
			if (err != nil) != fails || n.captured > 0 || (fails && (d.messages > 1 || !strings.Contains(err.Error(), "time limit of 12h"))) {
				t.Errorf("after %v: %v, with %d messages and %d captures", stall, err, d.messages, n.captured)
			}
		})
	}
}

func TestImportKeepsPodsOffAndReplacesData(t *testing.T) {
	n := newNode(t)
	for i, name := range []string{"old", "new"} {
		u := newUpload(i > 0, name, 1)
		u.midway = func() {
			if n.Gate(t.Context(), newPod("early"), n.pv) == nil || strings.Contains(n.files(), handle+"/"+name) {
				t.Errorf("a pod could see half of the import: %s", n.files())
			}
		}
		if err := errors.Join(n.Unpack(u), n.Gate(t.Context(), newPod("early"), n.pv)); err != nil {
			t.Fatal(err)
		}
		if want := "/" + handle + " /" + handle + "/" + name; n.files() != want || n.pv.Annotations[localvolume.AnnotationPath] == "" {
			t.Errorf("the node has %q, want %q; annotations %v", n.files(), want, n.pv.Annotations)
		}
	}
}

func TestFailedImportChangesNothing(t *testing.T) {
	for want, spoil := range map[string]func(*node, *upload){
		"already has data":    func(_ *node, u *upload) { *u = *newUpload(false, "new", 1) },
		"volume's size":       func(_ *node, u *upload) { *u = *newUpload(true, "new", 65<<10) },
		"no files":            func(_ *node, u *upload) { *u = *newUpload(true, "./", 0) },
		"truncated":           func(_ *node, u *upload) { u.steps[1].Data = u.steps[1].Data[:1024] },
		"did not commit":      func(_ *node, u *upload) { u.steps = u.steps[:2] },
		"sent no data":        func(_ *node, u *upload) { u.trickle(1, time.Hour+time.Second) },
		"time limit of 12h":   func(_ *node, u *upload) { u.trickle(16, 12*time.Hour+time.Second) },
		"read-only":           func(n *node, _ *upload) { n.pv.Spec.MountOptions = []string{"ro"} },
		"a pod uses":          func(n *node, _ *upload) { n.pods = []string{"pod"} },
		"waiting for its":     func(n *node, _ *upload) { localvolume.SetSource(n.pv, localvolume.Source{Backup: true}) },
		"needs --overwrite":   func(n *node, u *upload) { n.lost, *u = io.EOF, *newUpload(false, "new", 1) },
		"has moved":           func(n *node, u *upload) { u.midway = func() { n.pv.Spec.NodeAffinity = localvolume.Affinity("other") } },
		"the PVC was deleted": func(n *node, u *upload) { u.midway = func() { n.pv.Spec.ClaimRef.UID = "other" } },
	} {
		synctest.Test(t, func(t *testing.T) {
			n, u := newNode(t), newUpload(true, "new", 1)
			if err := n.Unpack(newUpload(false, "old", 1)); err != nil {
				t.Fatal(err)
			}
			before := n.files()
			spoil(n, u)
			if err := n.Unpack(u); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
			if err := n.Gate(t.Context(), &corev1.Pod{}, n.pv); err != nil || n.files() != before {
				t.Errorf("%s: the node has %q, and pods get %v", want, n.files(), err)
			}
			time.Sleep(2 * time.Hour) // A silent client's Recv returns.
		})
	}
}

func TestANamespaceLeavesTransfersToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.Service = transfer.New(transfer.Config{Host: "node", API: n, Locked: func(context.Context, string, func([]string) error) error {
			time.Sleep(time.Minute)
			return io.EOF
		}})
		var imports sync.WaitGroup
		admitted := func(namespace string) (count int) {
			n.pv.Spec.ClaimRef.Namespace = namespace
			for ; ; count++ {
				result := make(chan error, 1)
				imports.Go(func() { result <- n.Unpack(newUpload(false, "new", 1)) })
				synctest.Wait()
				if len(result) == 0 {
					continue
				}
				if err := <-result; status.Code(err) != codes.ResourceExhausted {
					t.Error(err)
				}
				return count
			}
		}
		for range 2 {
			if first, second := admitted("a"), admitted("b"); first != 8 || second != 4 {
				t.Errorf("the namespaces run %d and %d transfers", first, second)
			}
			imports.Wait()
		}
	})
}
