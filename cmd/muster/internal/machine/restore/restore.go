// Package restore has the steps that `muster machine init --restore` adds to the creation of a cluster.
//
// Open chooses and verifies a backup. Check rejects what can be known before a machine changes. Seed gives the first
// server its data directory, which appears only when it is complete, so that a failure cannot leave an empty cluster.
// The nodes then join with a taint. Finish removes the taint from all of them together, so that pods and their volumes
// spread over the machines, and waits for the result. Each step observes its progress, and can be repeated.
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// Config describes a restore.
type Config struct {
	// Location is a directory on this computer, s3://BUCKET/PREFIX, or a backup file in either.
	Location string
	// Bucket returns how to reach a location in S3. It may prompt.
	Bucket func(location string) (storage.Config, error)
	// Keys are the recovery keys, the newest first.
	Keys []backup.Key
	// SavedKeys has the keys of each key file on this computer. They are tried if Keys is empty.
	SavedKeys [][]backup.Key
	// Kubeconfig is the path of the file that may have the original cluster.
	Kubeconfig string
	// Rehearsal restores a test copy, and leaves the original cluster's kubeconfig entry and backups alone.
	Rehearsal bool
	// AllowMissing accepts volumes whose data the backup lacks.
	AllowMissing bool
	// Timeout limits a wait without progress.
	Timeout               time.Duration
	Out, Progress, Stderr io.Writer
}

// Machine is one of the new machines.
type Machine struct {
	Name, Address string
	// ServerDir is the data directory of its server.
	ServerDir string
	// Settings are the keys that its configuration file gets.
	Settings map[string]string
	// Member is nil unless the machine is in a cluster.
	Member *join.Membership
	// Session is a root shell with the functions of the package machine.
	Session *ssh.Session
}

// Restore is a verified backup on its way to new machines.
type Restore struct {
	Config
	read func(backup.Source) (*backup.Contents, error)
	// place has the backup, whose file name is name. named is true if the user has chosen that file.
	place    storage.Config
	name     string
	named    bool
	contents *backup.Contents
	// data has the repositories of the volumes, and missing lists the volumes that it lacks.
	data    storage.Config
	missing []backup.Volume
}

// Open chooses and verifies a backup.
func Open(ctx context.Context, config Config) (*Restore, error) {
	r := &Restore{Config: config, read: backup.Describe}
	return r, r.prepare(ctx)
}

func (r *Restore) prepare(ctx context.Context) error {
	if err := r.locate(); err != nil {
		return err
	}
	if err := r.choose(ctx); err != nil {
		return err
	}
	if err := r.adoptSavedKeys(ctx); err != nil {
		return err
	}
	return r.findData(ctx)
}

// Check prints the backup, and returns an error if it must not be restored onto the machines. The first is the server
// that gets the backup.
func (r *Restore) Check(ctx context.Context, machines []Machine) error {
	first := machines[0]
	if first.Member != nil {
		if err := r.resume(ctx, first); err != nil {
			return fmt.Errorf("%s: %w", first.Name, err)
		}
	}
	if err := r.print(); err != nil {
		return err
	}
	isRestoredCluster := first.Member != nil && first.Member.ClusterID == r.contents.Cluster
	if !r.Rehearsal && !isRestoredCluster {
		if err := r.checkOriginalIsDown(ctx); err != nil {
			return err
		}
	}
	if first.Member != nil {
		return nil
	}
	r.warnOfLostLabels(machines)
	return r.checkComplete()
}

// resume continues with the backup that an earlier run has restored. The restored cluster may have written newer ones.
func (r *Restore) resume(ctx context.Context, first Machine) error {
	restored, err := restoredFile(ctx, first)
	if err != nil {
		return err
	}
	related := first.Member.ClusterID == r.contents.Cluster || slices.Contains(first.Member.RestoredFrom, r.contents.Cluster)
	if restored == "" || !related || (r.named && restored != r.name) {
		return errors.New("the machine is already a server, and this command has not restored this backup there: " +
			"list new machines, or omit --restore to keep the machine's cluster")
	}
	r.say("%s already has the backup %s, and keeps its data", first.Name, restored)
	if restored == r.name {
		return nil
	}
	contents, err := r.describe(ctx, restored)
	if err != nil {
		return fmt.Errorf("%w: to continue, make that backup readable again", err)
	}
	r.name, r.contents = restored, contents
	return r.findData(ctx)
}

func (r *Restore) checkComplete() error {
	if len(r.missing) == 0 || r.AllowMissing {
		return nil
	}
	return fmt.Errorf("the backup lacks the data of %s: choose another backup with --restore FILE, or add --allow-missing-data to restore "+
		"everything else. The pods that need that data then do not start", titles(r.missing))
}

// Finish lets the pods start once all machines are Ready, and waits until the cluster is back and protected.
func (r *Restore) Finish(ctx context.Context, client *sdk.Client, machines []Machine) error {
	if err := r.release(ctx, client, machines); err != nil {
		return err
	}
	// The cluster needs its destination even if a pod never starts.
	destinationErr := r.ensureDestination(ctx, client)
	idle, err := r.await(ctx, client)
	if err != nil {
		return errors.Join(err, destinationErr)
	}
	r.printResult(idle)
	if destinationErr != nil {
		return destinationErr
	}
	usesSource, err := r.backUp(ctx, client)
	if err != nil {
		return err
	}
	if len(idle) > 0 && !usesSource {
		r.warn("%s keeps its access to the backup in %s, until you repeat this command after all volumes are restored", machines[0].Name, machines[0].ServerDir)
		return nil
	}
	return forgetSource(ctx, machines[0])
}

func (r *Restore) say(format string, args ...any) {
	_, _ = fmt.Fprintf(r.Progress, format+"\n", args...)
}

func (r *Restore) warn(format string, args ...any) {
	_, _ = fmt.Fprintf(r.Stderr, "Warning: "+format+"\n", args...)
}

// maxListed limits the items in one message.
const maxListed = 10

func list(items []string) string {
	if len(items) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:maxListed], ", "), len(items)-maxListed)
	}
	return strings.Join(items, ", ")
}

func titles(volumes []backup.Volume) string {
	var all []string
	for _, v := range volumes {
		all = append(all, v.Title())
	}
	return list(all)
}
