package auth_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

// withDisk has a volume on the disk of n1, whose claim no pod uses now.
func withDisk(t *testing.T) *auth.Authorizer {
	t.Helper()
	store := cluster()
	volume := &corev1.PersistentVolume{Name: "own"}
	claim := &corev1.PersistentVolumeClaim{Name: "idle", Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "own"}}
	for key, obj := range map[*storev1.Key]interface{ Marshal() ([]byte, error) }{
		{Resource: "persistentvolumes", Name: "own"}:                             volume,
		{Resource: "persistentvolumeclaims", Namespace: "default", Name: "idle"}: claim,
	} {
		value, err := obj.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		op := &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: value, Index: []string{volumebinding.HostField + "=n1"}}
		store.Apply(store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{op}}}})
	}
	return auth.NewAuthorizer(store)
}

func TestNodeReachesItsOwnVolumes(t *testing.T) {
	authorizer := withDisk(t)
	volumes, claims := schema.GroupResource{Resource: "persistentvolumes"}, schema.GroupResource{Resource: "persistentvolumeclaims"}
	room := schema.GroupResource{Group: "storage.k8s.io", Resource: "csistoragecapacities"}
	for _, test := range []struct {
		verb     string
		resource schema.GroupResource
		sub      string
		ns, name string
		fields   string
		want     bool
	}{
		{"watch", volumes, "", "", "", volumebinding.HostField + "=n1", true},
		{"watch", volumes, "", "", "", volumebinding.HostField + "=n2", false},
		{"watch", volumes, "", "", "", "", false},
		{"get", volumes, "", "", "own", "", true},
		{"patch", volumes, "", "", "own", "", true},
		{"patch", volumes, "", "", "disk", "", false}, // a pod of the node has it, and it is another's
		{"patch", volumes, "status", "", "own", "", false},
		{"delete", volumes, "", "", "own", "", false},
		{"get", claims, "", "default", "idle", "", true},
		{"update", claims, "status", "default", "idle", "", true},
		{"update", claims, "", "default", "idle", "", false},
		{"create", room, "", "kube-system", "", "", true},
		{"update", room, "", "kube-system", "local-n1", "", true},
		{"update", room, "", "kube-system", "local-n2", "", false},
		{"update", room, "", "default", "local-n1", "", false},
		{"list", room, "", "kube-system", "", "", false},
	} {
		selector, err := fields.ParseSelector(test.fields)
		if err != nil {
			t.Fatal(err)
		}
		err = authorizer.Authorize(auth.Request{User: node, Verb: test.verb, Resource: test.resource, Subresource: test.sub, Namespace: test.ns, Name: test.name, Fields: selector})
		if (err == nil) != test.want {
			t.Errorf("%s %s/%s %s/%s %q: %v", test.verb, test.resource, test.sub, test.ns, test.name, test.fields, err)
		}
	}
}

func TestNodeChangesLittleOfAVolume(t *testing.T) {
	volume := func(change func(*corev1.PersistentVolume)) *corev1.PersistentVolume {
		pv := &corev1.PersistentVolume{Name: "own", Annotations: map[string]string{"a": "b"},
			Finalizers: []string{volumebinding.VolumeProtection, volumebinding.LocalData}}
		pv.Spec.CSI, pv.Spec.NodeAffinity = &corev1.CSIPersistentVolumeSource{Driver: volumebinding.LocalDriver}, localvolume.Affinity("n1")
		change(pv)
		return pv
	}
	same := volume(func(*corev1.PersistentVolume) {})
	gone := volume(func(pv *corev1.PersistentVolume) { pv.Finalizers = []string{volumebinding.VolumeProtection} })
	with := func(key, host string) *corev1.PersistentVolume {
		return volume(func(pv *corev1.PersistentVolume) {
			pv.Annotations[key], pv.Spec.NodeAffinity = "1", localvolume.Affinity(host)
		})
	}
	request := auth.Request{User: node, Verb: "patch", Resource: schema.GroupResource{Resource: "persistentvolumes"}, Name: "own"}
	for name, test := range map[string]struct {
		old, obj *corev1.PersistentVolume
		want     bool
	}{
		"says where it is": {same, volume(func(pv *corev1.PersistentVolume) { pv.Annotations["muster.io/path"] = "/x" }), true},
		"disarms":          {same, with(localvolume.AnnotationDisarmed, "n1"), true},
		"disarms too late": {with("a", "n2"), func() *corev1.PersistentVolume {
			pv := with("a", "n2")
			pv.Annotations[localvolume.AnnotationDisarmed] = "1"
			return pv
		}(), false},
		"has filled it":    {with(localvolume.AnnotationSource, "n1"), same, true},
		"sets a source":    {same, with(localvolume.AnnotationSource, "n1"), false},
		"places it":        {same, with(localvolume.AnnotationPlacement, "n1"), false},
		"moves it":         {same, with(localvolume.AnnotationMoveTo, "n1"), false},
		"ends its backups": {same, with(localvolume.AnnotationBackup, "n1"), false},
		"lets it go":       {same, gone, true},
		"keeps it":         {gone, same, false},
		"unprotects it":    {same, volume(func(pv *corev1.PersistentVolume) { pv.Finalizers = []string{volumebinding.LocalData} }), false},
		"another's note":   {same, volume(func(pv *corev1.PersistentVolume) { pv.Annotations["a"] = "c" }), false},
		"keeps the data":   {same, volume(func(pv *corev1.PersistentVolume) { pv.Spec.PersistentVolumeReclaimPolicy = "Retain" }), false},
	} {
		if err := authorizer().AuthorizeChange(request, test.old, test.obj); (err == nil) != test.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNodePublishesOnlyItsOwnCapacity(t *testing.T) {
	request := auth.Request{User: node, Verb: "create", Resource: schema.GroupResource{Group: "storage.k8s.io", Resource: "csistoragecapacities"}, Namespace: "kube-system"}
	for _, test := range []struct {
		name, host string
		want       bool
	}{{"local-n1", "n1", true}, {"local-n1", "n2", false}, {"local-n2", "n1", false}} {
		room := &storagev1.CSIStorageCapacity{Name: test.name,
			NodeTopology: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: test.host}}}
		if err := authorizer().AuthorizeChange(request, nil, room); (err == nil) != test.want {
			t.Errorf("%s of %s: %v", test.name, test.host, err)
		}
	}
}
