package csi

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/agent/volume/driver"
)

func TestTwoPodsShareOneStaging(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.installDriver("d", storagev1.CSIDriverSpec{}, csipb.NodeServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER,
			csipb.NodeServiceCapability_RPC_VOLUME_MOUNT_GROUP, csipb.NodeServiceCapability_RPC_GET_VOLUME_STATS)
		spec, a := disk("d"), podNamed("a")
		spec.Options, spec.ReadOnly = []string{"noatime"}, true
		a.Spec.SecurityContext = &corev1.PodSecurityContext{FSGroup: new(int64(7))}
		target := must(r.mount(a, spec))
		request := last[*csipb.NodePublishVolumeRequest](f, "Publish")
		staging := r.dir + "/kubelet/plugins/kubernetes.io/csi/d/" + hash("handle") + "/globalmount"
		if want := r.dir + "/kubelet/pods/a/volumes/kubernetes.io~csi/pv/mount"; target != want || request.GetTargetPath() != want || request.GetStagingTargetPath() != staging {
			t.Errorf("the volume is at %s after %v", target, request)
		}
		if c := request.GetVolumeCapability(); !request.GetReadonly() || c.GetMount().GetVolumeMountGroup() != "7" || c.GetMount().GetFsType() != "ext4" ||
			len(c.GetMount().GetMountFlags()) != 1 || c.GetAccessMode().GetMode() != csipb.VolumeCapability_AccessMode_SINGLE_NODE_MULTI_WRITER || len(request.GetVolumeContext()) > 0 {
			t.Errorf("unexpected request %v", request)
		}
		if got := r.Usage("a"); len(got) != 1 || got[0].Claim != "claim" || got[0].Usage != (driver.Usage{Capacity: 10, Used: 3, Files: 5}) {
			t.Errorf("the usage is %+v", got)
		}
		must(r.mount(podNamed("b"), spec))
		r.release("a")
		f.wantCalls(t, "Stage Publish Unpublish")
		r.release("b")
		f.wantCalls(t, "Unpublish Unstage")
		r.wantNoRecords()
	})
}

func TestUncertainCallsAreUndone(t *testing.T) {
	for _, c := range []struct {
		method string
		codes  []codes.Code
		want   string
	}{
		{"Stage", []codes.Code{codes.InvalidArgument}, "Stage"},
		{"Stage", []codes.Code{codes.DeadlineExceeded}, "Stage Unstage"},
		{"Stage", []codes.Code{codes.Aborted, codes.Internal}, "Stage"},
		{"Publish", []codes.Code{codes.Internal}, "Stage Publish Unstage"},
		{"Publish", []codes.Code{codes.Unavailable}, "Stage Publish Unpublish Unstage"},
	} {
		inRig(t, func(t *testing.T, r *rig) {
			f := r.installDriver("d", storagev1.CSIDriverSpec{})
			for _, code := range c.codes {
				f.fail(c.method, status.Error(code, "no"))
				time.Sleep(lastRetry + time.Millisecond)
				_, err := r.mount(podNamed("a"), disk("d"))
				wantError(t, err, "CSI driver d: Node"+c.method+"Volume: rpc error: code = "+code.String())
			}
			r.release("a")
			f.wantCalls(t, c.want)
			r.wantNoRecords()
		})
	}
}

func TestFailedUnstageKeepsNoPod(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.installDriver("d", storagev1.CSIDriverSpec{})
		f.fail("Unstage", status.Error(codes.InvalidArgument, "no"))
		for _, name := range []string{"a", "b"} {
			must(r.mount(podNamed(name), disk("d")))
			r.release(name)
			f.wantCalls(t, "Stage Publish Unpublish Unstage")
		}
		f.on("Unstage", nil)
		time.Sleep(lastRetry)
		f.wantCalls(t, "Unstage")
		r.wantNoRecords()
	})
}

func TestHungDriverAffectsOnlyItsVolumes(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		hung := r.installDriver("hung", storagev1.CSIDriverSpec{})
		r.installDriver("d", storagev1.CSIDriverSpec{})
		must(r.mount(podNamed("a"), disk("hung")))
		hung.on("Unpublish", hang)
		wantError(t, r.Release(t.Context(), "a"), "CSI driver hung is taking long")
		r.wantEvent("a FailedUnmount", "CSI driver hung")
		_, err := r.mount(podNamed("never-published"), disk("hung"))
		wantError(t, err, "CSI driver hung is taking long")

		begin := time.Now()
		r.release("never-published")
		must(r.mount(podNamed("b"), disk("d")))
		r.release("b")
		if waited := time.Since(begin); waited > 0 {
			t.Errorf("other pods waited %v", waited)
		}
		hung.on("Unpublish", nil)
		time.Sleep(callTimeout)
		r.release("a")
		r.wantNoRecords()
	})
}

func TestFilesLeftByTheDriverAreKept(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.installDriver("d", storagev1.CSIDriverSpec{})
		data := must(r.mount(podNamed("a"), disk("d"))) + "/data"
		if err := os.MkdirAll(data, 0o750); err != nil {
			t.Fatal(err)
		}
		wantError(t, r.Release(t.Context(), "a"), "left a mount or files behind")
		must(os.Stat(data))
	})
}

// The fake mounts nothing, so a restart looks like a reboot.
func TestRebootWaitsForTheDriver(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.installDriver("d", storagev1.CSIDriverSpec{})
		must(r.mount(podNamed("a"), disk("d")))
		f.on("Publish", hang)
		_, err := r.mount(podNamed("deleted"), disk("d"))
		wantError(t, err, "taking long")
		r.stop()
		r.boot()
		f.wantCalls(t, "Stage Publish")
		f.on("Publish", nil)
		if pods := r.Pods(); len(pods) != 2 || r.Mounted(podNamed("a"), "data") != "" {
			t.Errorf("the pods are %q, or a lost mount is ready", pods)
		}
		_, err = r.mount(podNamed("a"), disk("d"))
		wantError(t, err, "driver name d not found in the list of registered CSI drivers")
		wantError(t, r.Release(t.Context(), "deleted"), "driver name d not found")
		r.woken = nil
		r.register(f)
		f.wantCalls(t, "Unpublish Stage Publish")
		if !slices.Equal(r.woken, []string{"deleted", "a"}) || r.Mounted(podNamed("a"), "data") == "" {
			t.Errorf("the registration woke %q", r.woken)
		}
		r.stop()
		r.Halt(t.Context(), []string{"a"})
		f.wantCalls(t, "Unpublish Unstage")
		r.wantNoRecords()
	})
}

func TestDriverErrorHasNoCredentials(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.create(&corev1.Secret{Namespace: "default", Name: "login", Data: map[string][]byte{"password": []byte("hunter2")}})
		f := r.installDriver("d", storagev1.CSIDriverSpec{VolumeLifecycleModes: []storagev1.VolumeLifecycleMode{storagev1.VolumeLifecycleEphemeral}})
		f.fail("Publish", status.Error(codes.Internal, "mount -o password=hunter2 failed"))
		pod := podNamed("a")
		_, err := r.mount(pod, Inline(pod, &corev1.Volume{Name: "data",
			CSI: &corev1.CSIVolumeSource{Driver: "d", NodePublishSecretRef: &corev1.LocalObjectReference{Name: "login"}}}))
		wantError(t, err, "password=[redacted] failed")
	})
}

func TestInlineVolumeIsRepublishedWithCredentials(t *testing.T) {
	for _, inSecrets := range []bool{false, true} {
		inRig(t, func(t *testing.T, r *rig) {
			r.create(&corev1.Secret{Namespace: "default", Name: "login", Data: map[string][]byte{"password": []byte("hunter2")}})
			f := r.installDriver("d", storagev1.CSIDriverSpec{
				AttachRequired: new(true), PodInfoOnMount: new(true), RequiresRepublish: new(true), ServiceAccountTokenInSecrets: &inSecrets,
				TokenRequests: []storagev1.TokenRequest{{Audience: "vault"}}, VolumeLifecycleModes: []storagev1.VolumeLifecycleMode{storagev1.VolumeLifecycleEphemeral},
			})
			_, err := r.mount(podNamed("persistent"), disk("d"))
			wantError(t, err, `volume mode "Persistent" not supported by driver d`)
			pod := podNamed("a")
			target := must(r.mount(pod, Inline(pod, &corev1.Volume{Name: "data",
				CSI: &corev1.CSIVolumeSource{Driver: "d", NodePublishSecretRef: &corev1.LocalObjectReference{Name: "login"}}})))
			f.wantCalls(t, "Publish")
			request := last[*csipb.NodePublishVolumeRequest](f, "Publish")
			with, without := request.GetVolumeContext(), request.GetSecrets()
			if with["csi.storage.k8s.io/ephemeral"] != "true" || with["csi.storage.k8s.io/pod.uid"] != "a" || without["password"] != "hunter2" || request.GetVolumeId() != "csi-"+hash("adata") {
				t.Errorf("unexpected request %v", request)
			}
			if inSecrets {
				with, without = without, with
			}
			if !strings.HasPrefix(with[tokensKey], `{"vault":{"token":"token-account-a[vault]"`) || without[tokensKey] != "" {
				t.Errorf("unexpected tokens in %v", request)
			}
			if text := string(must(os.ReadFile(must(filepath.Glob(r.dir + "/csi/*"))[0]))); strings.Contains(text, "hunter2") || strings.Contains(text, "token-") {
				t.Errorf("the record has credentials: %s", text)
			}

			f.fail("Publish", status.Error(codes.Internal, "expired"))
			time.Sleep(refreshInterval)
			f.wantCalls(t, "Publish")
			r.wantEvent("a FailedMount", "expired")
			if _, err := os.Stat(filepath.Dir(target) + "/vol_data.json"); err != nil || r.Mounted(pod, "data") != target {
				t.Errorf("a failed republish removed the mount: %v", err)
			}
			r.release("a")
			f.wantCalls(t, "Unpublish")
		})
	}
}

func TestBlockVolume(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.installDriver("d", storagev1.CSIDriverSpec{})
		spec := disk("d")
		spec.Block, spec.Modes[0] = true, corev1.ReadWriteOncePod
		target, devices := must(r.mount(podNamed("a"), spec)), r.dir+"/kubelet/plugins/kubernetes.io/csi/volumeDevices"
		request := last[*csipb.NodePublishVolumeRequest](f, "Publish")
		if target != devices+"/publish/pv/a" || request.GetStagingTargetPath() != devices+"/staging/pv" || request.GetVolumeCapability().GetBlock() == nil ||
			must(os.Readlink(r.dir+"/kubelet/pods/a/volumeDevices/kubernetes.io~csi/pv")) != target {
			t.Errorf("the device is at %s after %v", target, request)
		}
		if _, err := r.mount(podNamed("b"), spec); !errors.Is(err, driver.ErrExclusive) {
			t.Errorf("a second pod gets %v", err)
		}
		r.release("a")
		r.wantNoRecords()
	})
}

func TestFSGroupPolicy(t *testing.T) {
	shared, untyped := disk("d"), disk("d")
	shared.Modes[0], untyped.Source.FSType = corev1.ReadWriteMany, ""
	for _, c := range []struct {
		policy storagev1.FSGroupPolicy
		spec   Spec
		want   bool
	}{{"", disk("d"), true}, {"", shared, false}, {"", untyped, false}, {"File", shared, true}, {"None", disk("d"), false}} {
		inRig(t, func(t *testing.T, r *rig) {
			target := c.spec.targetPath(r.dir+"/kubelet", "a")
			r.installDriver("d", storagev1.CSIDriverSpec{FSGroupPolicy: &c.policy}).on("Publish", func(context.Context) error { return os.Mkdir(target, 0o700) })
			pod := podNamed("a")
			pod.Spec.SecurityContext = &corev1.PodSecurityContext{FSGroup: new(int64(os.Getgid()))}
			if mode := must(os.Stat(must(r.mount(pod, c.spec)))).Mode(); (mode&os.ModeSetgid != 0) != c.want {
				t.Errorf("policy %q and %+v result in mode %v", c.policy, c.spec, mode)
			}
		})
	}
}

func TestNamesStayInTheirDirectories(t *testing.T) {
	for _, spec := range []Spec{{Name: ".."}, {Name: ""}, {Name: "pv", Source: corev1.CSIPersistentVolumeSource{Driver: "a/b"}}} {
		if spec.Source.Driver == "" {
			spec.Source.Driver = "d"
		}
		if spec.validate() == nil {
			t.Errorf("%+v is accepted", spec)
		}
	}
	if got := (&Spec{Name: "../../disk"}).targetPath("/k", "uid"); got != "/k/pods/uid/volumes/kubernetes.io~csi/..~..~disk/mount" {
		t.Errorf("the target is %s", got)
	}
}

func TestFilesLeftByAFailedStagingAreUnstaged(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f, spec := r.installDriver("d", storagev1.CSIDriverSpec{}), disk("d")
		left := spec.stagingPath(r.dir+"/kubelet") + "/metadata"
		f.on("Stage", func(context.Context) error { return errors.Join(os.WriteFile(left, nil, 0o600), errors.New("no")) })
		f.on("Unstage", func(context.Context) error { return os.Remove(left) })
		_, err := r.mount(podNamed("a"), spec)
		wantError(t, err, "NodeStageVolume")
		r.release("a")
		time.Sleep(lastRetry)
		f.wantCalls(t, "Stage Unstage")
		r.wantNoRecords()
	})
}

func TestTwoSharesWithOneHandle(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.installDriver("d", storagev1.CSIDriverSpec{})
		same, other := disk("d"), disk("d")
		same.Name, other.Name, other.Source.VolumeAttributes = "same", "other", map[string]string{"source": "//server/other"}
		must(r.mount(podNamed("a"), disk("d")))
		must(r.mount(podNamed("a"), same))
		must(r.mount(podNamed("b"), other)) // Kubernetes allows this.
		_, err := r.mount(podNamed("a"), other)
		wantError(t, err, "other and pv have the same volumeHandle")
	})
}
