package apiserver

import (
	"path/filepath"

	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// ErrRemoved means that the server was removed from its cluster while it was running.
var ErrRemoved = replica.ErrRemoved

// RecoveryCopy is the name prefix of the copies made in a data directory before a recovery.
const RecoveryCopy = "raft" + replica.RecoveryCopy

// Stopped identifies a server that is not running.
type Stopped struct {
	Name, ClusterID, DataDir string
	KeyFiles                 KeyFiles
}

// Inspection describes the data of a stopped server.
type Inspection = replica.Inspection

// LockPath returns the file that a running server locks in its data directory.
func LockPath(dataDir string) string { return replica.LockPath(filepath.Join(dataDir, "raft")) }

func (s Stopped) config() replica.Config {
	return replica.Config{ID: s.Name, ClusterID: s.ClusterID, Dir: filepath.Join(s.DataDir, "raft"), KeyFiles: s.KeyFiles}
}

// Inspect reads the data of a stopped server without changing it. It fails if the server is running or the
// data is corrupt.
func (s Stopped) Inspect() (Inspection, error) { return replica.Inspect(s.config()) }

// Recover copies a stopped server's data to the new directory backup, and makes the server the only member of
// its cluster, in a new epoch.
func (s Stopped) Recover(backup string) (Inspection, error) {
	return replica.Recover(s.config(), backup)
}

// Epoch returns how many times the cluster has been recovered from quorum loss.
func (s *Server) Epoch() uint64 { return s.replica.Epoch() }

// RaftAddresses returns the host:port of each member in this server's Raft configuration.
func (s *Server) RaftAddresses() []string {
	var addresses []string
	for _, m := range s.replica.Members() {
		addresses = append(addresses, m.Address)
	}
	return addresses
}

// CheckDiskSpace returns an error with a remedy if the data directory's disk is too full for writes.
func CheckDiskSpace(dataDir string) error {
	return replica.CheckDiskSpace(filepath.Join(dataDir, "raft"))
}
