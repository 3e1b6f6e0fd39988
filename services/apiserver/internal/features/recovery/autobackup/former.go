package autobackup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxUsed is how many destinations the cluster remembers.
const maxUsed = 8

// usedKey holds a list of used destinations, the latest first.
var usedKey = state.Key{Resource: cluster.BackupDestinationsTable, Name: "used"}

// used is a destination that the cluster has or had. Unlike a destination's status, it outlasts the servers and a restore.
type used struct {
	Location        string `json:"location"`
	Endpoint        string `json:"endpoint,omitempty"`
	Region          string `json:"region,omitempty"`
	Addressing      string `json:"addressing,omitempty"`
	Credentials     string `json:"credentials,omitempty"`
	CA              string `json:"ca,omitempty"`
	CredentialChain bool   `json:"credentialChain,omitempty"`
	// Separate is set for a directory that was not on the servers' data disks.
	Separate bool `json:"separate,omitempty"`
}

func usedOf(location string, s3 storage.S3Config) used {
	return used{
		Location:        location,
		Endpoint:        strings.TrimRight(s3.Endpoint, "/"),
		Region:          s3.Region,
		Addressing:      s3.Addressing,
		Credentials:     s3.Credentials,
		CA:              s3.CA,
		CredentialChain: s3.CredentialChain,
	}
}

func (u used) is(other used) bool {
	return u.Location == other.Location && u.Endpoint == other.Endpoint
}

func (u used) config() storage.Config {
	return storage.Config{Location: u.Location, S3: storage.S3Config{
		Endpoint:        u.Endpoint,
		Region:          u.Region,
		Addressing:      u.Addressing,
		Credentials:     u.Credentials,
		CA:              u.CA,
		CredentialChain: u.CredentialChain,
	}}
}

// recall returns what the cluster remembers of a destination.
func recall(view state.View, wanted used) (_ used, found bool) {
	list := read[[]used](view, usedKey).value
	if i := slices.IndexFunc(list, wanted.is); i >= 0 {
		return list[i], true
	}
	return used{}, false
}

// remember makes a destination the latest one.
func (s *Service) remember(ctx context.Context, latest used) error {
	for {
		view, err := s.latest(ctx)
		if err != nil {
			return err
		}
		list := read[[]used](view, usedKey)
		if len(list.value) > 0 && list.value[0] == latest {
			return nil
		}
		others := slices.DeleteFunc(list.value, latest.is)
		list.value = append([]used{latest}, others[:min(len(others), maxUsed-1)]...)
		if _, err := s.apply(ctx, list.put()); !errors.Is(err, errChanged) {
			return err
		}
	}
}

// rememberCurrent remembers this server's destination. After a failure, the next attempt tries again.
func (s *Service) rememberCurrent(ctx context.Context) {
	t := s.target()
	view := s.config.Replica.Store().View()
	if t.own.usesOwnDisk() {
		return
	}
	s3, err := t.Storage.S3.Inline()
	if err != nil {
		return // The backup reports the file.
	}
	latest := usedOf(t.own.Location, s3)
	before, found := recall(view, latest)
	latest.Separate = before.Separate
	if !found && !t.shared {
		latest.Separate = !s.onDataDisk(ctx, t.storage)
	}
	if err := s.remember(ctx, latest); err != nil {
		s.logger.Debug("recording the backup destination failed", "place", t.own.Place, "error", err)
	}
}

// Former returns the destinations at a location that the cluster has used, except for this server's present destination.
func (s *Service) Former(location string) (former []storage.Storage) {
	t := s.target()
	present := usedOf(t.own.Location, t.Storage.S3)
	list := read[[]used](s.config.Replica.Store().View(), usedKey).value
	var configs []storage.Config
	for _, u := range append(list, used{Location: s.defaultDirectory()}) {
		if u.Location == location && !u.is(present) {
			configs = append(configs, u.config())
		}
	}
	if len(configs) > 0 && t.shared && configs[0].S3.Endpoint == present.Endpoint { // The old credentials may have been revoked.
		configs = append(configs, storage.Config{Location: location, S3: t.Storage.S3})
	}
	for _, config := range configs {
		if opened, err := storage.New(config); err == nil {
			former = append(former, opened)
		}
	}
	return former
}

// onDataDisk reports whether a destination is a directory on the file system of the server's data directory.
func (s *Service) onDataDisk(ctx context.Context, destination storage.Storage) bool {
	dir, ok := destination.(*storage.Directory)
	return ok && dir.SharesDisk(ctx, s.config.DataDir)
}

// checkFirstMount returns an error if a server has inherited a directory from the cluster, but not its mount.
func (s *Service) checkFirstMount(ctx context.Context, dir *storage.Directory) error {
	before, _ := recall(s.config.Replica.Store().View(), used{Location: dir.Location()})
	if s.target().own.Chosen == "" || !before.Separate || !s.onDataDisk(ctx, dir) {
		return nil
	}
	return fmt.Errorf("%s was on a share or a separate disk, which this server has not mounted: mount it, "+
		"or accept the server's own disk with `muster backup setup %[1]s`", dir.Location())
}

// fallback describes a server that backs up to its own disk although the cluster has or had a destination, and nobody has
// chosen that. It is a problem unless other servers still use a destination.
func (s *Service) fallback(view state.View, own server) (text string, isProblem bool) {
	if !own.usesOwnDisk() || own.Chosen != "" {
		return "", false
	}
	const advice = "run `muster backup setup DESTINATION`, or accept that with `muster settings set " + settings.BackupTo + "=`"
	for _, other := range s.currentServers(view) {
		if !other.usesOwnDisk() {
			return "the server backs up to its own disk and without volumes, although other servers have a destination: " + advice, false
		}
	}
	list := read[[]used](view, usedKey).value
	if len(list) == 0 {
		return "", false
	}
	return "the server backs up to its own disk and without volumes, although the cluster used " + list[0].Location + ": " + advice, true
}
