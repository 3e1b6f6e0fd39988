package translate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// mountTmpfs mounts an entry of the key tmpfs.
func (c *container) mountTmpfs(entry string) {
	target, options, _ := strings.Cut(entry, ":")
	c.attachTmpfs(c.mountAt(target, false, "tmpfs", target), dockercompat.TmpfsOptions(options))
}

// mountTmpfsType mounts an entry of volumes that has the type tmpfs.
func (c *container) mountTmpfsType(m mount) {
	settings := cmp.Or(m.Tmpfs, &types.ServiceVolumeTmpfs{})
	options := sizeOptions(settings.Size)
	if settings.Mode != 0 {
		options = append(options, fmt.Sprintf("mode=%o", settings.Mode&0o7777))
	}
	c.attachTmpfs(m, options)
}

// mountTmpfsVolume mounts a volume with the driver option type: tmpfs, which lacks the restrictions of the key tmpfs.
func (c *container) mountTmpfsVolume(m mount, options string) {
	defaults := []string{"exec", "suid", "dev", "mode=1777"}
	m = c.mountAt(m.Target, m.ReadOnly, "tmpfs", m.Target)
	c.attachTmpfs(m, append(defaults, dockercompat.TmpfsOptions(options)...))
}

func (c *container) setSharedMemory() {
	hasHostMemory := c.pod.Spec.HostIPC && !c.docker.PrivateIPC
	if c.spec.ShmSize > 0 && !hasHostMemory && !c.isMounted(dockercompat.SharedMemory) {
		c.attachTmpfs(c.mountAt(dockercompat.SharedMemory, false, "shm_size"), sizeOptions(c.spec.ShmSize))
	}
}

func sizeOptions(limit types.UnitBytes) []string {
	if limit <= 0 {
		return nil
	}
	return []string{fmt.Sprintf("size=%d", limit)}
}

func (c *container) attachTmpfs(m mount, options []string) {
	c.checkTarget(m)
	var accepted []string
	for _, option := range options {
		option = normalSize(option)
		if dockercompat.IsTmpfsOption(option) {
			accepted = append(accepted, option)
		} else {
			c.warn(m.at, "the tmpfs option %s has no effect", option)
		}
	}
	if m.ReadOnly {
		accepted = append(accepted, "ro")
	}
	if c.docker.Tmpfs == nil {
		c.docker.Tmpfs = map[string]string{}
	}
	c.docker.Tmpfs[m.Target] = strings.Join(accepted, ",")
}

// normalSize converts a size that only Compose's parser reads, such as size=1.5gb, to bytes.
func normalSize(option string) string {
	var limit types.UnitBytes
	value, isSize := strings.CutPrefix(option, "size=")
	if !isSize || dockercompat.IsTmpfsOption(option) || limit.DecodeMapstructure(value) != nil {
		return option
	}
	return fmt.Sprintf("size=%d", limit)
}

// hasTmpfsIn reports whether the container has a tmpfs below a directory.
func (c *container) hasTmpfsIn(dir string) bool {
	return slices.ContainsFunc(sortedKeys(c.docker.Tmpfs), func(target string) bool { return isBelow(target, dir) })
}
