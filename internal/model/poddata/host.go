package poddata

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// The lists of paths that hold no application's data. An entry that ends in a slash includes what is below it.
const (
	// interfaces are meant to be mounted by any number of pods.
	interfaces = "/dev/ /proc/ /sys/ /run/dbus/ /var/run/dbus/ /run/udev/ /tmp/.X11-unix/ /lib/modules/ /usr/lib/modules/ " +
		"/usr/share/zoneinfo/ /etc/ssl/certs/ /etc/localtime /etc/timezone /etc/machine-id /etc/os-release /etc/passwd /etc/group " +
		"/etc/hosts /etc/resolv.conf"
	// nodeFiles are what node daemons work on.
	nodeFiles = "/ /proc /sys /var/log /var/log/pods/ /var/log/containers/ /var/log/journal/ /var/lib/kubelet/ /var/lib/muster/ " +
		"/var/lib/containerd/ /var/lib/docker /var/lib/docker/containers/ /var/lib/cni/ /etc/cni/ /opt/cni/ /etc/kubernetes/ " +
		"/etc/containerd/ /run/containerd/ /run/muster/ /run/xtables.lock"
	// systemFiles belong to the operating system, or do not survive a reboot.
	systemFiles = "/etc /usr /var /var/lib /tmp /var/tmp /run/ /var/run/ /var/lock/ /dev/ /boot/ /bin/ /sbin/ /lib/ /lib64/ " +
		"/usr/bin/ /usr/sbin/ /usr/lib/ /usr/libexec/ /usr/src/ /usr/local/bin/"
	// disks are the prefixes of block devices.
	disks = "/dev/sd /dev/vd /dev/xvd /dev/nvme /dev/mmcblk /dev/md /dev/dm- /dev/loop /dev/disk/ /dev/mapper/ /dev/zvol/"
)

func listed(list, file string) bool {
	for entry := range strings.FieldsSeq(list) {
		if entry == file || (entry != "/" && strings.HasSuffix(entry, "/") && Within(file, path.Clean(entry))) {
			return true
		}
	}
	return false
}

// Within reports whether a clean path is a directory, or is below it.
func Within(file, dir string) bool { return contains(dir, file) }

// Mounts returns the host paths and NFS exports of a pod or a template, once for each subPath that it mounts.
func Mounts(spec *corev1.PodSpec) []Location {
	volumes := slices.DeleteFunc(Of(spec), func(l Location) bool { return l.Kind == Claim })
	if len(volumes) == 0 {
		return nil
	}
	uses := map[string][]corev1.VolumeMount{} // by volume
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, m := range c.VolumeMounts {
			uses[m.Name] = append(uses[m.Name], m)
		}
	}
	var mounts []Location
	seen := map[Location]bool{}
	for _, volume := range volumes {
		for _, m := range uses[volume.Volume] {
			mount := volume
			mount.Path = path.Join(volume.Path, m.SubPath)
			mount.Writable = volume.Writable && !m.ReadOnly
			if !seen[mount] {
				mounts = append(mounts, mount)
			}
			seen[mount] = true
		}
	}
	return mounts
}

// Written returns the Mounts in which a second instance of a workload could damage the files of the first.
func Written(spec *corev1.PodSpec) []Location {
	return slices.DeleteFunc(Mounts(spec), func(l Location) bool {
		return !l.Writable || (l.Kind == HostPath && isInterface(spec, l))
	})
}

// isInterface reports whether a host path is a socket, a kernel interface or a setting of the machine.
func isInterface(spec *corev1.PodSpec, l Location) bool {
	at := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == l.Volume })
	switch ptr.Deref(spec.Volumes[at].HostPath.Type, corev1.HostPathUnset) {
	case corev1.HostPathSocket, corev1.HostPathCharDev:
		return true
	case corev1.HostPathBlockDev:
		return false
	default:
		isDisk := slices.ContainsFunc(strings.Fields(disks), func(prefix string) bool { return strings.HasPrefix(l.Path, prefix) })
		return !isDisk && (listed(interfaces, l.Path) || slices.Contains([]string{".sock", ".socket"}, path.Ext(l.Path)))
	}
}

// HostData returns the host paths in which a pod or a template keeps data. daemon is true if it belongs to a DaemonSet.
// A DaemonSet that works on the node itself, such as a CSI driver or a log collector, has no data.
func HostData(spec *corev1.PodSpec, daemon bool) []string {
	if daemon && servesNode(spec) {
		return nil
	}
	var paths []string
	seen := map[string]bool{}
	for _, l := range Written(spec) {
		if l.Kind == HostPath && !IsSystem(l.Path) && !seen[l.Path] {
			paths = append(paths, l.Path)
			seen[l.Path] = true
		}
	}
	return paths
}

// HostDataOf is HostData for a pod.
func HostDataOf(pod *corev1.Pod) []string {
	daemon := false
	for _, owner := range pod.OwnerReferences {
		daemon = daemon || owner.Kind == "DaemonSet"
	}
	return HostData(&pod.Spec, daemon)
}

// DirectoryOf returns the host path in which a hostPath or static local PersistentVolume keeps data, or "". pv may be nil.
func DirectoryOf(pv *corev1.PersistentVolume) (dir string) {
	switch {
	case pv == nil:
	case pv.Spec.HostPath != nil:
		dir = path.Clean(pv.Spec.HostPath.Path)
	case pv.Spec.Local != nil:
		dir = path.Clean(pv.Spec.Local.Path)
	}
	if IsSystem(dir) {
		return ""
	}
	return dir
}

// IsSystem reports whether a clean host path belongs to the operating system or to the node.
func IsSystem(file string) bool {
	if Within(file, "/run/media") { // udisks mounts disks there.
		return false
	}
	return listed(interfaces, file) || listed(nodeFiles, file) || listed(systemFiles, file)
}

func servesNode(spec *corev1.PodSpec) bool {
	if strings.HasPrefix(spec.PriorityClassName, "system-") {
		return true
	}
	return slices.ContainsFunc(Of(spec), func(l Location) bool { return l.Kind == HostPath && listed(nodeFiles, l.Path) })
}
