package health

import (
	"context"

	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// QueryVolumes returns how a node captures its local volumes, or the zero Check if its agent does not say.
func QueryVolumes(ctx context.Context, node datadir.Member) Check {
	for _, c := range (member{node}).checkNode(ctx, "") {
		if c.Name == "volumes" {
			return c
		}
	}
	return Check{}
}
