// Package volume sets up pod volumes: emptyDir, hostPath, configMap, secret, downwardAPI and projected.
// Secret files are kept in memory only. The persistent package mounts volumes that outlive a pod.
package volume

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// Source provides the data that volumes project.
type Source interface {
	ConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error)
	Secrets
	// Token returns a service account token that is bound to the pod and not about to expire.
	Token(ctx context.Context, pod *corev1.Pod, p *corev1.ServiceAccountTokenProjection) (string, error)
	// TrustBundles returns the bundles that the projection selects, which may be none.
	TrustBundles(ctx context.Context, p *corev1.ClusterTrustBundleProjection) ([]certificatesv1.ClusterTrustBundle, error)
	// Certificate returns a key and its certificate chain, in PEM. place identifies the projection within the
	// pod.
	Certificate(ctx context.Context, pod *corev1.Pod, place string, p *corev1.PodCertificateProjection) (key, chain []byte, err error)
	// Field and Resource return downward API values.
	Field(pod *corev1.Pod, ref *corev1.ObjectFieldSelector) (string, error)
	Resource(pod *corev1.Pod, ref *corev1.ResourceFieldSelector) (string, error)
	// Memory returns how many bytes of memory the pod may use: its limit, or the node's memory.
	Memory(pod *corev1.Pod) int64
	// Mount mounts an external volume, such as a PVC, an NFS share or an image, and returns its host path. It
	// is idempotent. Its error may be a *driver.Pending.
	Mount(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) (path string, err error)
}

// IsMounted reports whether a volume is handled by Source.Mount.
func IsMounted(v *corev1.Volume) bool {
	return v.PersistentVolumeClaim != nil || v.Ephemeral != nil || v.NFS != nil || v.CSI != nil || v.Image != nil ||
		// These are translated to their CSI drivers.
		v.AWSElasticBlockStore != nil || v.AzureDisk != nil || v.AzureFile != nil || v.Cinder != nil ||
		v.GCEPersistentDisk != nil || v.PortworxVolume != nil || v.VsphereVolume != nil
}

// Make sets up all volumes of a pod under dir, and returns their host paths by name. It is idempotent:
// existing volumes are kept, and projected files are refreshed. On error it also returns the volumes that are
// usable anyway. A volume that could not be refreshed, for example because its ConfigMap was deleted, keeps
// its files.
func Make(ctx context.Context, dir string, pod *corev1.Pod, src Source) (map[string]string, error) {
	paths := make(map[string]string, len(pod.Spec.Volumes))
	var errs []error
	mounted := func(v *corev1.Volume, path string, err error) {
		if err != nil {
			errs = append(errs, setUpError(v, err))
			return
		}
		paths[v.Name] = path
	}
	var waits []func()
	for i := range pod.Spec.Volumes {
		v := &pod.Spec.Volumes[i]
		if IsMounted(v) {
			path, err := src.Mount(ctx, pod, v)
			if pending, ok := errors.AsType[*driver.Pending](err); ok {
				waits = append(waits, func() {
					path, err := pending.Wait(ctx)
					mounted(v, path, err)
				})
				continue
			}
			mounted(v, path, err)
			continue
		}
		if err := makeVolume(ctx, place(dir, v), pod, v, src); err != nil {
			errs = append(errs, setUpError(v, err))
			if !IsReadOnly(pod, v.Name) || !written(place(dir, v)) {
				continue
			}
		}
		paths[v.Name] = place(dir, v)
	}
	for _, wait := range waits {
		wait()
	}
	return paths, errors.Join(errs...)
}

// setUpError uses kubelet's wording.
func setUpError(v *corev1.Volume, err error) error {
	return fmt.Errorf("MountVolume.SetUp failed for volume %q : %w", v.Name, err)
}

// place returns a volume's host path; dir is as in Make.
func place(dir string, v *corev1.Volume) string {
	if v.HostPath != nil {
		return v.HostPath.Path
	}
	return filepath.Join(dir, v.Name)
}

func makeVolume(ctx context.Context, dir string, pod *corev1.Pod, v *corev1.Volume, src Source) error {
	switch {
	case v.HostPath != nil:
		return HostPath(v.HostPath)
	case v.EmptyDir != nil:
		return emptyDir(dir, pod, v.EmptyDir, src)
	}
	files, isLive, err := project(ctx, pod, v, src)
	if err != nil {
		return err
	}
	if holdsSecrets(v) {
		if err := mountMemory(dir, "mode=0755"); err != nil {
			return err
		}
	}
	if isLive {
		return writeLive(dir, pod, v.Name, files)
	}
	return writeFiles(dir, fsGroup(pod), files, realDirs(pod, v.Name, files))
}

func fsGroup(pod *corev1.Pod) *int64 {
	if pod.Spec.SecurityContext == nil {
		return nil
	}
	return pod.Spec.SecurityContext.FSGroup
}

// IsReadOnly reports whether a volume is always mounted read-only. That applies to images, to PVCs and CSI
// volumes with readOnly and, as in Kubernetes since 1.9.6, to volumes that the agent writes.
func IsReadOnly(pod *corev1.Pod, name string) bool {
	for _, v := range pod.Spec.Volumes {
		if v.Name == name {
			return v.Secret != nil || v.ConfigMap != nil || v.DownwardAPI != nil || v.Projected != nil || v.Image != nil ||
				(v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ReadOnly) || (v.CSI != nil && ptr.Deref(v.CSI.ReadOnly, false))
		}
	}
	return false
}

// Remove removes what Make created under dir. Anything else that a user or a container with mountPropagation
// mounted there is unmounted and keeps its content. hostPath volumes are kept. It is idempotent.
func Remove(dir string) error { return safedir.Remove(dir) }
