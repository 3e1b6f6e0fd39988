package compose

import (
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
)

// Remote adapts a Client to a user of the dashboard, for whom it runs on a server. The Client writes the same objects
// as on the user's machine, and reports as data what it would print.
type Remote struct {
	// Input is what `up` stores for the next update.
	Input []byte
	// Unset has the variables that the project uses without a value.
	Unset []string
	// ForSource is true if the command is part of an action on the project's Git source.
	ForSource bool
	Progress  func(subject, text string)
	Warn      func(message string)

	// The command adds to Result.
	Result *projectv1.Result
	// Removed has the UIDs of the workloads and PVCs that `down` asks to delete.
	Removed []string
}

// inCluster reports whether this machine is not the user's, so that its Docker, logins and network must not be used.
func (c *Client) inCluster() bool { return c.Unattended != nil || c.Remote != nil }

func (d *deployment) describeToRemote() {
	if d.Remote == nil {
		return
	}
	d.warnOfPaste()
	result := d.Remote.Result
	result.Exists = d.exists()
	for _, u := range d.keptOrphans {
		result.Orphans = append(result.Orphans, u.name())
	}
}

func (c *Client) describeRemoval(s watched.Snapshot, r removal) {
	if c.Remote == nil {
		return
	}
	result := c.Remote.Result
	for _, u := range r.units {
		result.Services = append(result.Services, u.title())
		c.Remote.Removed = append(c.Remote.Removed, string(u.workload.GetUID()))
	}
	deleted := map[string]bool{}
	for _, claim := range r.claims {
		deleted[claim.GetName()] = true
		c.Remote.Removed = append(c.Remote.Removed, string(claim.GetUID()))
	}
	for _, claim := range c.claims(s) {
		result.Volumes = append(result.Volumes, &projectv1.Volume{Name: claim.Name, Deleted: deleted[claim.Name]})
	}
	result.Exists = len(result.Services)+len(result.Volumes) > 0
}
