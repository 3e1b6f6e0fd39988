package dockercompat_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestTmpfsValidation(t *testing.T) {
	spec := &corev1.PodSpec{Containers: []corev1.Container{{Name: "web", VolumeMounts: []corev1.VolumeMount{{MountPath: "/data/"}}}}}
	for entry, valid := range map[string]bool{
		`"/run":""`: true, `"/data/tmp":"rw,exec,size=10%,mode=01777,uid=1,gid=2,nr_inodes=4k"`: true,
		`"run":""`: false, `"/":""`: false, `"/run/../x":""`: false, `"/data":""`: false,
		`"/run":"rbind"`: false, `"/run":"rshared"`: false, `"/run":"remount"`: false, `"/run":"mode=8"`: false, `"/run":"size=1m\n"`: false,
	} {
		annotations := map[string]string{dockercompat.ContainerOptions: `{"web":{"tmpfs":{` + entry + `}}}`}
		if errs := dockercompat.ValidatePod(annotations, spec, field.NewPath("annotations")); (len(errs) == 0) != valid {
			t.Errorf("%s: the errors are %v", entry, errs)
		}
	}
}
