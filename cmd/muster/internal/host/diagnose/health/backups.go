package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// Backups is the state of a server's backups.
type Backups struct {
	// Check is a warning if backups are failing.
	Check
	// Unfetched is true if backups exist but their recovery key has never been fetched.
	Unfetched bool
	// Waiting is true if the only warning is about PVCs that wait for their data.
	Waiting bool `json:"-"`
}

// QueryBackups queries a server at host, or on this machine if host is empty. It returns false if the server
// does not respond or creates no backups.
func QueryBackups(ctx context.Context, server datadir.Member, host string) (Backups, bool) {
	keys, err := join.LoadPair(server.Dir, provision.ServerPair)
	if err != nil {
		return Backups{}, false
	}
	host = cmp.Or(host, loopback)
	conn, err := join.Connect(memberaddr.Join(host, memberaddr.GRPCPort), keys.PeerTLS(pki.IsServer, "h2"), nil)
	if err != nil {
		return Backups{}, false
	}
	defer conn.Close()
	// Another check reports errors.
	status, _ := backupv1.NewBackupServiceClient(conn).GetStatus(ctx, &backupv1.GetStatusRequest{Volumes: true})
	return EvaluateBackups(status, server.Name)
}

// EvaluateBackups extracts one server's state from the cluster's backup status.
func EvaluateBackups(status *backupv1.GetStatusResponse, server string) (Backups, bool) {
	i := slices.IndexFunc(status.GetPlaces(), func(p *backupv1.Place) bool { return slices.Contains(p.GetServers(), server) })
	if i < 0 {
		return Backups{}, false
	}
	place, b := status.GetPlaces()[i], Backups{Check: Check{"backups", OK, "no backup yet"}}
	if files := place.GetFiles(); len(files) > 0 {
		result := "passed its test restore"
		if files[0].GetTried() == nil {
			result = "has had no test restore"
		}
		b.Detail = fmt.Sprintf("the last backup, from %s, %s", files[0].GetTaken().AsTime().Local().Format(time.DateTime), result)
		b.Unfetched = status.GetKeyFetched() == nil
		if b.Unfetched {
			b.Detail += "; " + backup.Reminder
		}
	}
	if detached := withoutVolume(status); len(detached) > 0 {
		b.Status = Warning
		b.Waiting = true
		b.Detail += fmt.Sprintf("; new backups lack the data of %d PVC(s) without a PersistentVolume, such as %s: see `muster backup`",
			len(detached), detached[0])
	}
	if problem := cmp.Or(place.GetProblem(), place.GetFallback()); problem != "" {
		b.Status, b.Detail = Warning, problem
		b.Waiting = false
	}
	return b, true
}

// withoutVolume returns the PVCs that wait for a restore, or have lost their PersistentVolume.
func withoutVolume(status *backupv1.GetStatusResponse) (names []string) {
	for _, v := range status.GetVolumes() {
		if v.GetName() == "" {
			names = append(names, v.GetNamespace()+"/"+v.GetClaim())
		}
	}
	return names
}
