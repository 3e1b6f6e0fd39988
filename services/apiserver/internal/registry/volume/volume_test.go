package volume_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

// TestValidate has the paths and the words of Kubernetes; empty is that a volume is accepted.
func TestValidate(t *testing.T) {
	const claim = `{spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`
	for manifest, want := range map[string]string{
		`emptyDir: {}`:                                                              "",
		`emptyDir: {sizeLimit: "-1"}`:                                               "emptyDir.sizeLimit: Forbidden",
		`{emptyDir: {}, hostPath: {path: /x}}`:                                      "emptyDir: Forbidden: may not specify more than 1 volume type",
		`hostPath: {path: /a/../b}`:                                                 `hostPath.path: Invalid value: "/a/../b": must not contain '..'`,
		`hostPath: {path: /a, type: Disk}`:                                          "hostPath.type: Unsupported value",
		`persistentVolumeClaim: {claimName: x}`:                                     "",
		`persistentVolumeClaim: {}`:                                                 "persistentVolumeClaim.claimName: Required",
		`configMap: {name: x, items: [{key: a, path: ../a}]}`:                       "configMap.items[0].path: Invalid value",
		`secret: {secretName: x, defaultMode: 512}`:                                 "secret.defaultMode: Invalid value",
		`nfs: {server: files, path: /export}`:                                       "",
		`nfs: {path: export}`:                                                       `nfs.server: Required value, v.nfs.path: Invalid value: "export": must be an absolute path`,
		`csi: {driver: secrets.example.com, volumeAttributes: {a: b}}`:              "",
		`csi: {driver: Bad_Name}`:                                                   "csi.driver: Invalid value",
		`csi: {nodePublishSecretRef: {name: ""}}`:                                   "csi.driver: Required value, v.csi.nodePublishSecretRef.name: Required value",
		`image: {reference: "files:1"}`:                                             "",
		`image: {reference: files, pullPolicy: Sometimes}`:                          "image.pullPolicy: Unsupported value",
		`ephemeral: {volumeClaimTemplate: ` + claim + `}`:                           "",
		`ephemeral: {}`:                                                             "ephemeral.volumeClaimTemplate: Required",
		`ephemeral: {volumeClaimTemplate: {spec: {}}}`:                              "ephemeral.volumeClaimTemplate.spec.accessModes: Required",
		`ephemeral: {volumeClaimTemplate: {metadata: {name: x}, ` + claim[1:] + `}`: "ephemeral.volumeClaimTemplate.metadata.name: Forbidden: cannot be set",
	} {
		v := corev1.Volume{Name: "data"}
		if err := yaml.UnmarshalStrict([]byte(manifest), &v); err != nil {
			t.Fatalf("%s: %v", manifest, err)
		}
		volume.Default(&v)
		_, errs := volume.Validate([]corev1.Volume{v}, field.NewPath("v"))
		var got []string
		for _, err := range errs {
			got = append(got, strings.Replace(err.Error(), "v[0].", "v.", 1))
		}
		if text := strings.Join(got, ", "); (want == "") != (text == "") || !matches(text, want) {
			t.Errorf("%s:\ngot  %s\nwant %s", manifest, text, want)
		}
	}
}

// matches looks for the parts of want in their order.
func matches(text, want string) bool {
	for part := range strings.SplitSeq(want, ", v.") {
		_, after, ok := strings.Cut(text, part)
		if !ok {
			return false
		}
		text = after
	}
	return true
}

func TestDefault(t *testing.T) {
	v := corev1.Volume{}
	volume.Default(&v)
	if v.EmptyDir == nil {
		t.Error("a volume of nothing is no empty directory")
	}
	for reference, want := range map[string]corev1.PullPolicy{"files": corev1.PullAlways, "files:1": corev1.PullIfNotPresent} {
		v := corev1.Volume{Image: &corev1.ImageVolumeSource{Reference: reference}}
		volume.Default(&v)
		if v.Image.PullPolicy != want {
			t.Errorf("%s: %s, want %s", reference, v.Image.PullPolicy, want)
		}
	}
}

// TestValidateInPod has what a template may leave open.
func TestValidateInPod(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{
		{Name: "files", Image: &corev1.ImageVolumeSource{}},
		{Name: "data", Ephemeral: &corev1.EphemeralVolumeSource{}},
	}}}
	pod.Name = strings.Repeat("a", 250)
	errs := volume.ValidateInPod(pod, field.NewPath("v"))
	if len(errs) != 2 || errs[0].Field != "v[0].image.reference" || errs[1].Field != "v[1].name" {
		t.Errorf("got %v", errs)
	}
}
