package volume_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/agent/volume"
)

// source is a cluster with one configMap and one secret, both named cfg, whose
// content a test may change.
type source struct{ data map[string]string }

func (s source) ConfigMap(_ context.Context, _, name string) (*corev1.ConfigMap, error) {
	if name != "cfg" {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "configmaps"}, name)
	}
	return &corev1.ConfigMap{Data: s.data}, nil
}

func (s source) Secret(_ context.Context, _, name string) (*corev1.Secret, error) {
	if name != "cfg" {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "secrets"}, name)
	}
	data := map[string][]byte{}
	for k, v := range s.data {
		data[k] = []byte(v)
	}
	return &corev1.Secret{Data: data}, nil
}

func (source) Token(_ context.Context, pod *corev1.Pod, p *corev1.ServiceAccountTokenProjection) (string, error) {
	return pod.Spec.ServiceAccountName + " for " + p.Audience, nil
}

func (source) Field(pod *corev1.Pod, ref *corev1.ObjectFieldSelector) (string, error) {
	return pod.Name + " " + ref.FieldPath, nil
}

func (source) Resource(*corev1.Pod, *corev1.ResourceFieldSelector) (string, error) { return "7", nil }

// memory is what a pod may use.
const memory = 1 << 20

func (source) Memory(*corev1.Pod) int64 { return memory }

func (source) Mount(_ context.Context, _ *corev1.Pod, v *corev1.Volume) (string, error) {
	return "", errors.New("nobody has volume " + v.Name)
}

func podWith(v corev1.VolumeSource) *corev1.Pod {
	p := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "v", VolumeSource: v}}}}
	p.Name = "web"
	return p
}

func configMap(name string, items ...corev1.KeyToPath) corev1.VolumeSource {
	return corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{
		Name: name, Items: items}}
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestConfigMapIsRenewed(t *testing.T) {
	dir := t.TempDir()
	src := source{map[string]string{"a": "1", "b": "2"}}
	pod := podWith(configMap("cfg"))
	paths, err := volume.Make(t.Context(), dir, pod, src)
	if err != nil {
		t.Fatal(err)
	}
	v := paths["v"]
	first, err := os.Readlink(filepath.Join(v, "..data"))
	if err != nil || read(t, filepath.Join(v, "a")) != "1" {
		t.Fatal(err)
	}
	for range 2 { // Unchanged: nothing is written again.
		if _, err := volume.Make(t.Context(), dir, pod, src); err != nil {
			t.Fatal(err)
		}
	}
	if again, _ := os.Readlink(filepath.Join(v, "..data")); again != first {
		t.Error("files that did not change were written again")
	}
	src.data = map[string]string{"a": "new", "c": "3"}
	if _, err := volume.Make(t.Context(), dir, pod, src); err != nil {
		t.Fatal(err)
	}
	if read(t, filepath.Join(v, "a")) != "new" || read(t, filepath.Join(v, "c")) != "3" {
		t.Error("files were not renewed")
	}
	if _, err := os.Lstat(filepath.Join(v, "b")); !os.IsNotExist(err) {
		t.Errorf("a key that is gone is still a file: %v", err)
	}
	entries, err := os.ReadDir(v)
	if err != nil || len(entries) != 4 { // ..data, its directory, a, c
		t.Errorf("left over: %v, %v", entries, err)
	}
	if err := volume.Remove(dir); err != nil {
		t.Fatal(err)
	}
}

// What others put into a volume's directory stays when its files are renewed: another
// volume may be mounted on it.
func TestRenewalKeepsWhatOthersMade(t *testing.T) {
	dir := t.TempDir()
	src := source{map[string]string{"a": "1"}}
	pod := podWith(configMap("cfg"))
	paths, err := volume.Make(t.Context(), dir, pod, src)
	if err != nil {
		t.Fatal(err)
	}
	v := paths["v"]
	others := []string{"file", "full/file", "..hidden"}
	for _, name := range others {
		if err := os.MkdirAll(filepath.Join(v, filepath.Dir(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(v, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("a", filepath.Join(v, "link")); err != nil {
		t.Fatal(err)
	}
	// This is what an interrupted renewal leaves.
	if err := os.MkdirAll(filepath.Join(v, "..data-1/half"), 0o755); err != nil {
		t.Fatal(err)
	}
	src.data = map[string]string{"b": "2"}
	if _, err := volume.Make(t.Context(), dir, pod, src); err != nil {
		t.Fatal(err)
	}
	for _, name := range append(others, "link", "b") {
		if _, err := os.Lstat(filepath.Join(v, name)); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"a", "..data-1"} {
		if _, err := os.Lstat(filepath.Join(v, name)); err == nil {
			t.Errorf("%s is still there", name)
		}
	}
}

func TestItemsAndDownwardAPI(t *testing.T) {
	dir, mode := t.TempDir(), int32(0o400)
	src := source{map[string]string{"a": "1", "b": "2"}}
	paths, err := volume.Make(t.Context(), dir, podWith(configMap("cfg", corev1.KeyToPath{Key: "a", Path: "sub/dir/x", Mode: &mode})), src)
	if err != nil {
		t.Fatal(err)
	}
	x := filepath.Join(paths["v"], "sub/dir/x")
	if st, err := os.Stat(x); err != nil || st.Mode().Perm() != 0o400 || read(t, x) != "1" {
		t.Errorf("item: %v, %v", st, err)
	}
	if _, err := os.Stat(filepath.Join(paths["v"], "b")); err == nil {
		t.Error("a key that was not asked for is there")
	}
	down := podWith(corev1.VolumeSource{DownwardAPI: &corev1.DownwardAPIVolumeSource{Items: []corev1.DownwardAPIVolumeFile{
		{Path: "name", FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}},
		{Path: "cpu", ResourceFieldRef: &corev1.ResourceFieldSelector{Resource: "limits.cpu"}},
	}}})
	paths, err = volume.Make(t.Context(), t.TempDir(), down, src)
	if err != nil || read(t, filepath.Join(paths["v"], "name")) != "web metadata.name" || read(t, filepath.Join(paths["v"], "cpu")) != "7" {
		t.Errorf("downward API: %v", err)
	}
}

// Where two sources of a projection have the same path, the later one is there. That is no
// change at the next look.
func TestProjectionsThatOverlap(t *testing.T) {
	dir := t.TempDir()
	ref := corev1.LocalObjectReference{Name: "cfg"}
	pod := podWith(corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
		{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: ref}},
		{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: ref, Items: []corev1.KeyToPath{{Key: "b", Path: "a"}}}},
	}}})
	first := ""
	for range 2 {
		paths, err := volume.Make(t.Context(), dir, pod, source{map[string]string{"a": "1", "b": "2"}})
		if err != nil || read(t, filepath.Join(paths["v"], "a")) != "2" {
			t.Fatalf("a is not the later source's: %v", err)
		}
		now, err := os.Readlink(filepath.Join(paths["v"], "..data"))
		if err != nil || (first != "" && now != first) {
			t.Errorf("files that did not change were written again: %v", err)
		}
		first = now
	}
}

// Files that cannot be written are tried again and again, and must leave nothing.
func TestFilesThatContradictEachOther(t *testing.T) {
	dir := t.TempDir()
	pod := podWith(configMap("cfg", corev1.KeyToPath{Key: "a", Path: "x"}, corev1.KeyToPath{Key: "a", Path: "x/y"}))
	for range 3 {
		if _, err := volume.Make(t.Context(), dir, pod, source{map[string]string{"a": "1"}}); err == nil {
			t.Fatal("a file is a directory as well")
		}
	}
	if entries, err := os.ReadDir(filepath.Join(dir, "v")); err != nil || len(entries) != 0 {
		t.Errorf("left over: %v, %v", entries, err)
	}
}

func TestRefusals(t *testing.T) {
	file := corev1.HostPathFile
	yes := true
	optional := configMap("none")
	optional.ConfigMap.Optional = &yes
	tests := map[string]struct {
		source corev1.VolumeSource
		want   string // "" for none
	}{
		"missing":      {configMap("none"), `MountVolume.SetUp failed for volume "v" : configmap "none" not found`},
		"no secret":    {corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "none"}}, `MountVolume.SetUp failed for volume "v" : secret "none" not found`},
		"optional":     {optional, ""},
		"missing key":  {configMap("cfg", corev1.KeyToPath{Key: "z", Path: "z"}), "references non-existent config key: z"},
		"host path":    {corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/no/such", Type: &file}}, "hostPath type check failed: /no/such is not a file"},
		"unknown kind": {corev1.VolumeSource{ISCSI: &corev1.ISCSIVolumeSource{}}, "volumes of type iscsi are not supported"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := volume.Make(t.Context(), t.TempDir(), podWith(tc.source), source{map[string]string{"a": "1"}})
			if (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		})
	}
}

// A program may change its emptyDir's mode, and finds it so after a restart.
func TestEmptyDirKeepsItsMode(t *testing.T) {
	dir, group := t.TempDir(), int64(os.Getgid())
	pod := podWith(corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	for _, step := range []struct {
		group      *int64
		want, then os.FileMode
	}{
		{nil, os.ModeDir | 0o777, 0o700},
		{nil, os.ModeDir | 0o700, 0o711},
		{&group, os.ModeDir | 0o711, 0o711},
	} {
		pod.Spec.SecurityContext = &corev1.PodSecurityContext{FSGroup: step.group}
		paths, err := volume.Make(t.Context(), dir, pod, source{})
		if err != nil {
			t.Fatal(err)
		}
		if st, err := os.Stat(paths["v"]); err != nil || st.Mode() != step.want {
			t.Errorf("mode %v, want %v; %v", st.Mode(), step.want, err)
		}
		if err := os.Chmod(paths["v"], step.then); err != nil {
			t.Fatal(err)
		}
	}
	pod.Spec.Volumes[0].Name = "grouped"
	paths, err := volume.Make(t.Context(), dir, pod, source{})
	if err != nil {
		t.Fatal(err)
	}
	if st, err := os.Stat(paths["grouped"]); err != nil || st.Mode() != os.ModeDir|os.ModeSetgid|0o777 {
		t.Errorf("with fsGroup: mode %v, %v", st.Mode(), err)
	}
}

func TestHostPathWithoutTypeIsMade(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a/b")
	pod := podWith(corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}})
	paths, err := volume.Make(t.Context(), t.TempDir(), pod, source{})
	if err != nil || paths["v"] != path {
		t.Fatalf("%v, %v", paths, err)
	}
	if st, err := os.Stat(path); err != nil || st.Mode() != os.ModeDir|0o755 {
		t.Errorf("%v, %v", st, err)
	}
}

func TestUsage(t *testing.T) {
	dir, limit := t.TempDir(), resource.MustParse("64Ki")
	pod := podWith(corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{SizeLimit: &limit}})
	check := func(large bool, inodes int64) {
		t.Helper()
		all, err := volume.Usage(t.Context(), dir, pod, volume.HasDiskLimit)
		if used := all["v"]; err != nil || (used.Bytes > limit.Value()) != large || used.Inodes != inodes {
			t.Errorf("uses %+v, %v; want more than %v: %t, and %d inodes", all, err, &limit, large, inodes)
		}
	}
	check(false, 0) // It was not made yet.
	paths, err := volume.Make(t.Context(), dir, pod, source{})
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := t.TempDir()
	for name, size := range map[string]int{filepath.Join(elsewhere, "large"): 1 << 20, filepath.Join(paths["v"], "small"): 40 << 10} {
		if err := os.WriteFile(name, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(elsewhere, filepath.Join(paths["v"], "link")); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(filepath.Join(paths["v"], "small"), filepath.Join(paths["v"], "again")); err != nil {
		t.Fatal(err)
	}
	check(false, 2)
	if err := os.MkdirAll(filepath.Join(paths["v"], "a/b"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(paths["v"], "a/b/more"), make([]byte, 40<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	check(true, 5)
}

// A container sees nothing above its subPath, so the directory must have the files, not links to them.
func TestDirectoryOfAConfigMapAsSubPath(t *testing.T) {
	pod := podWith(configMap("cfg", corev1.KeyToPath{Key: "a", Path: "site/css/a"}))
	pod.Spec.Containers = []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "v", MountPath: "/css", SubPath: "site/css"}}}}
	paths, err := volume.Make(t.Context(), t.TempDir(), pod, source{map[string]string{"a": "1"}})
	if err != nil {
		t.Fatal(err)
	}
	if st, err := os.Lstat(filepath.Join(paths["v"], "site/css/a")); err != nil || !st.Mode().IsRegular() {
		t.Errorf("got %v, %v", st, err)
	}
}

// A volume can be mounted below one that is read-only, beside and within its files.
func TestMountPointsBelowAConfigMap(t *testing.T) {
	dir := t.TempDir()
	src := source{map[string]string{"a": "1"}}
	pod := podWith(configMap("cfg", corev1.KeyToPath{Key: "a", Path: "more/a"}, corev1.KeyToPath{Key: "a", Path: "other/a"}))
	pod.Spec.Containers = []corev1.Container{{VolumeMounts: []corev1.VolumeMount{
		{Name: "v", MountPath: "/etc/app"}, {Name: "w", MountPath: "/etc/app/more/deep/w"}, {Name: "w", MountPath: "/etc/app/w"}, {Name: "w", MountPath: "/etc/app/other"},
		{Name: "w", MountPath: "/etc/apple/w"}}}}
	for _, content := range []string{"1", "2"} { // The mount points stay when the files change.
		src.data["a"] = content
		paths, err := volume.Make(t.Context(), dir, pod, src)
		if err != nil {
			t.Fatal(err)
		}
		v := paths["v"]
		for _, name := range []string{"more/a", "other/a"} {
			if got := read(t, filepath.Join(v, name)); got != content {
				t.Errorf("%s holds %q, want %q", name, got, content)
			}
		}
		if content == "1" {
			err = errors.Join(volume.MakeMountPoint(v, "more/deep/w", true), volume.MakeMountPoint(v, "w", false))
		}
		if err != nil {
			t.Fatal(err)
		}
		for name, isDir := range map[string]bool{"more": true, "more/deep/w": true, "w": false, "other": true} {
			if st, err := os.Lstat(filepath.Join(v, name)); err != nil || st.IsDir() != isDir || st.Mode()&os.ModeSymlink != 0 {
				t.Errorf("%s: %v, %v", name, st, err)
			}
		}
	}
}
