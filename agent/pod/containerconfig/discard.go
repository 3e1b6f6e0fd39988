package containerconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pod/podspec"
)

// Trash moves a directory to the node's trash, as the data of a deleted PVC.
type Trash func(dir string, claim metav1.ObjectMeta) error

// DiscardImageVolumes moves the temporary directories that the user may expect to last to the trash. Call it before a
// stopped pod's directory is removed. pod is nil for an orphan, whose entries only an administrator sees.
func (b *Builder) DiscardImageVolumes(pod *corev1.Pod, trash Trash) {
	if trash == nil {
		return
	}
	for container, dirs := range b.temporary {
		for path, dir := range dirs {
			if !b.expectedToLast(pod, container, path) || !hasFiles(dir) {
				continue
			}
			claim := b.claimFor(pod, container, path)
			if err := trash(dir, claim); err != nil {
				b.Event(pod, corev1.EventTypeWarning, "FailedMoveImageVolume",
					"The files at %s in container %s end with this pod, because the trash cannot keep them: %v", path, container, err)
				continue
			}
			b.Event(pod, corev1.EventTypeWarning, "ImageVolumeDiscarded",
				"The files at %s in container %s were in no volume. `muster volume trash list` has them as %s", path, container, claim.Name)
		}
	}
}

func (b *Builder) expectedToLast(pod *corev1.Pod, container, path string) bool {
	if pod == nil {
		return true
	}
	c := podspec.LongRunningContainer(pod, container)
	if c == nil {
		return false
	}
	_, hides := b.hidden(pod, c)[path]
	return hides || behavesLikeDocker(pod)
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// claimFor names a temporary directory after its pod and its path.
func (b *Builder) claimFor(pod *corev1.Pod, container, path string) metav1.ObjectMeta {
	claim := metav1.ObjectMeta{Namespace: b.State.Sandbox.Namespace, Name: b.State.Sandbox.Name}
	if pod != nil {
		claim = metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, ResourceVersion: pod.ResourceVersion}
	}
	name := fmt.Sprintf("%.200s-%.50s", claim.Name, strings.ToLower(filepath.Base(path)))
	claim.Name = strings.Trim(notInName.ReplaceAllString(name, "-"), "-")
	claim.UID = types.UID(b.UID + "-" + shortHash(container+path))
	return claim
}

func hasFiles(path string) bool {
	dir, err := os.Open(path)
	if err != nil {
		return false
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(1)
	return len(names) > 0
}
