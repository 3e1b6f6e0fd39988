package builder

import (
	"context"
	"encoding/hex"
	"strings"
)

// AnonymousVolume is a volume without a given name, at a path in a container.
type AnonymousVolume struct {
	Tool            Tool
	Container, Path string
}

// AnonymousVolumes returns the anonymous volumes of a Compose project's containers, running or not. It omits the tools
// that do not respond.
func AnonymousVolumes(ctx context.Context, project string) (volumes []AnonymousVolume) {
	for _, t := range []Tool{Docker, Podman} {
		if _, missing := Find(t); missing != nil {
			continue
		}
		ids, err := t.query(ctx, "ps", "--all", "--quiet", "--filter", "label=com.docker.compose.project="+project)
		if err != nil {
			continue
		}
		containers, _ := inspect[container](ctx, t, strings.Fields(ids), "inspect") // A container may have just been removed.
		for _, c := range containers {
			for _, m := range c.Mounts {
				if m.Type == "volume" && isGeneratedName(m.Name) {
					volumes = append(volumes, AnonymousVolume{t, strings.TrimPrefix(c.Name, "/"), m.Destination})
				}
			}
		}
	}
	return volumes
}

func isGeneratedName(name string) bool {
	id, err := hex.DecodeString(name)
	return err == nil && len(id) == 32
}
