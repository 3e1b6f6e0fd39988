package storage_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/storage"
)

// localVolume builds a volume from "HOST KEY=VALUE...", where keys lack their domain.
func localVolume(text string) *corev1.PersistentVolume {
	words := strings.Fields(text)
	claim := &corev1.PersistentVolumeClaim{}
	claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, words[0])
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(word, "=")
		pv.Annotations["muster.io/"+key] = value
	}
	return pv
}

func TestLocalVolumeAnnotations(t *testing.T) {
	kind := storage.PersistentVolume(registry.Options{})
	for text, valid := range map[string]bool{
		`standby=true standby-interval=10s failover=automatic move-on-drain=true backup=false move-to=* promote=0`: true,
		`placement={"term":2,"standby":"b","armed":true} disarmed=2 data-source={"backup":true}`:                   true,

		`standby=yes`: false, `standby-interval=60`: false, `failover=auto`: false, `move-to=`: false, `promote=true`: false,
		`placement={`: false, `placement={"standby":"a"}`: false, `placement={"armed":true}`: false, `placement={"move":{}}`: false,
		`placement={"term":2} disarmed=3`: false, `placement={"term":2} disarmed=02`: false,
		`data-source={}`: false, `data-source={"backup":true,"volume":"v"}`: false,
	} {
		if errs := kind.Validate(localVolume("a " + text)); (len(errs) == 0) != valid {
			t.Errorf("%s: %v", text, errs)
		}
	}
	for _, text := range []string{`standby-lengthened=5m`, `placement={"standby":"b","optional":true}`} {
		pv := localVolume("a " + text)
		if len(kind.ValidateLevel(pv, 6)) != 1 || len(kind.ValidateLevel(pv, 7)) != 0 {
			t.Errorf("%s must need feature level 7", text)
		}
	}
}

func TestLocalVolumeUpdates(t *testing.T) {
	const armed = `a placement={"term":2,"standby":"b","armed":true}`
	kind := storage.PersistentVolume(registry.Options{})
	for _, test := range []struct {
		old, obj string
		valid    bool
	}{
		{`a`, `b`, false},
		{`a`, `b placement={"epoch":1}`, true},
		{`a`, `a placement={"epoch":1}`, false},
		{`a placement={"epoch":1}`, `a`, false},
		{armed, `b placement={"epoch":1,"term":3}`, true},
		{armed, `a placement={"term":2,"standby":"c","armed":true}`, false},
		{armed, `a placement={"term":2,"standby":"b"}`, false},
		{armed, armed + ` disarmed=2`, true},
		{armed + ` disarmed=2`, armed, false},
		{armed + ` disarmed=2`, armed + ` disarmed=1`, false},
		{armed + ` disarmed=2`, `a placement={"term":3,"standby":"b","armed":true}`, true},
	} {
		if errs := kind.ValidateUpdate(localVolume(test.obj), localVolume(test.old)); (len(errs) == 0) != test.valid {
			t.Errorf("%s to %s: %v", test.old, test.obj, errs)
		}
	}
}
