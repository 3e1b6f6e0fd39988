package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// tempSuffix marks an incomplete directory.
const tempSuffix = ".tmp"

// Restore creates the data directory of a new cluster's first server from a backup. So that the old cluster's
// servers cannot overwrite it, all secrets are new or, if the identity is kept, the epoch is. The directory
// must be absent or empty, and appears atomically.
func (i *Identity) Restore(ctx context.Context, file backup.Source, keepIdentity bool, data apiserver.ClusterRestore) (*backup.Restored, error) {
	if err := i.complete(""); err != nil {
		return nil, err
	}
	if err := checkEmpty(i.DataDir); err != nil {
		return nil, err
	}
	parent := filepath.Dir(i.DataDir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, fmt.Errorf("create data directory (use --data-dir to choose another): %w", err)
	}
	begin := filepath.Base(i.DataDir) + ".restore-"
	if err := removeInterrupted(parent, begin); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, begin+"*"+tempSuffix)
	if err != nil {
		return nil, fmt.Errorf("create data directory (use --data-dir to choose another): %w", err)
	}
	defer os.RemoveAll(dir)
	failpoint.Hit("server/restore/begin")
	aside := *i
	aside.DataDir = dir
	restored, err := aside.restore(ctx, file, keepIdentity, data)
	if err != nil {
		return nil, err
	}
	failpoint.Hit("server/restore/whole")
	// Rename replaces only an empty directory.
	if err := durable.RenameNoSync(dir, i.DataDir); err != nil {
		return nil, fmt.Errorf("move data directory into place: %w", err)
	}
	failpoint.Hit("server/restore/renamed")
	return restored, durable.SyncDir(parent)
}

func (i *Identity) restore(ctx context.Context, file backup.Source, keepIdentity bool, data apiserver.ClusterRestore) (*backup.Restored, error) {
	cluster, err := provision.NewCluster(i.ClusterName)
	if err != nil {
		return nil, err
	}
	restored, err := backup.Restore(file, backup.Founder{
		Name: i.Name, ClusterID: cluster.ID, DataDir: i.DataDir, KeepIdentity: keepIdentity, KeyFiles: i.KeyFiles,
		RaftAddress: memberaddr.Join(i.AdvertiseAddress, memberaddr.RaftPort), Prepare: data.Preparer(ctx, i.Name, i.DataDir),
	})
	if err == nil && keepIdentity {
		cluster, err = restoredCluster(restored)
	}
	if err != nil {
		return nil, err
	}
	failpoint.Hit("server/restore/log")
	cluster.Networking = restored.Saved.Networking
	servers := []string{i.AdvertiseAddress}
	if err := cluster.WriteAdmin(i.Kubeconfig(), cluster.CA.ClusterName(), memberaddr.Join(i.AdvertiseAddress, memberaddr.RESTPort), servers); err != nil {
		return nil, err
	}
	if err := cluster.WriteServer(provision.Server{DataDir: i.DataDir, Name: i.Name, Addresses: i.addresses(), Servers: servers}); err != nil {
		return nil, err
	}
	failpoint.Hit("server/restore/identity")
	m, err := join.LoadMembership(i.DataDir)
	if err != nil {
		return nil, err
	}
	// The Raft log exists and lists this server. If it is lost, an empty log must not replace it.
	m.Started, m.Entered, m.RestoredFrom = true, true, []string{restored.Saved.Cluster}
	return restored, m.Save(i.DataDir)
}

// removeInterrupted removes the temporary directories of interrupted restores, which contain keys.
func removeInterrupted(parent, begin string) error {
	all, err := os.ReadDir(parent)
	for _, e := range all {
		if strings.HasPrefix(e.Name(), begin) && strings.HasSuffix(e.Name(), tempSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(parent, e.Name())))
		}
	}
	if err != nil {
		return fmt.Errorf("remove the files of an interrupted restore: %w", err)
	}
	return nil
}

// checkEmpty checks that a directory is absent or empty.
func checkEmpty(dir string) error {
	present, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("restore into data directory: %w", err)
	case len(present) > 0:
		return fmt.Errorf("restore into %s: the directory is not empty (it contains %s): choose another with --data-dir, or stop its server and move it away", dir, present[0].Name())
	}
	return nil
}
