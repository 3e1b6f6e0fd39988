package containerd

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/containers"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

// maxIdentity keeps the label within containerd's limit of 4 KiB. A user with more groups is not reported.
const maxIdentity = 3 << 10

// withIdentity records the container's resolved user and groups in a label. It must be applied after the
// spec.
func withIdentity(_ context.Context, _ *client.Client, c *containers.Container) error {
	var spec struct{ Process struct{ User specs.User } }
	if err := json.Unmarshal(c.Spec.GetValue(), &spec); err != nil {
		return fmt.Errorf("read the specification of container %s: %w", c.ID, err)
	}
	who := runtime.Identity{UID: int64(spec.Process.User.UID), GID: int64(spec.Process.User.GID)}
	for _, g := range spec.Process.User.AdditionalGids {
		who.Groups = append(who.Groups, int64(g))
	}
	text, err := json.Marshal(who)
	if err == nil && len(text) <= maxIdentity {
		c.Labels[labelIdentity] = string(text)
	}
	return err
}

func identityOf(labels map[string]string) *runtime.Identity {
	who := &runtime.Identity{}
	if json.Unmarshal([]byte(labels[labelIdentity]), who) != nil {
		return nil // Older agents did not set the label.
	}
	return who
}
