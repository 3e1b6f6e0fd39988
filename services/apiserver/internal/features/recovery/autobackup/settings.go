package autobackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// minInterval and maxKeep limit the settings. Every file name is stored in the state.
	minInterval = time.Minute
	maxKeep     = 500
	// maxVerifyMiB limits Settings.VerifyMiB to 1 TiB.
	maxVerifyMiB = 1 << 20
)

// DefaultEvery is an interval of an hour, or of 12 hours if the administrator has set the number of backups. Hourly
// backups would then displace the history.
const DefaultEvery time.Duration = -1

// Settings configure backups. The zero value disables them.
type Settings struct {
	// Every is the interval between backups, or DefaultEvery; 0 takes them only on request.
	Every time.Duration
	// Keep is how many backups are retained. With 0, they are kept by age.
	Keep int
	// Storage is the destination. It defaults to "backups" in the data directory.
	Storage storage.Config
	// Volumes includes the data of volumes and the built-in registry, if Storage has an explicit location.
	// In the default destination, that data could fill the disk of the Raft log.
	Volumes bool
	// VerifyMiB is how much of the volumes' stored data one verification reads back; 0 disables that.
	VerifyMiB int
	// Identity returns the cluster's current CA and keys.
	Identity func() (backup.Identity, error)
	// Memory returns the machine's available and total memory in bytes; nil if unknown.
	Memory func() (available, all int64, err error)
}

func (c Settings) interval() time.Duration {
	switch {
	case c.Every != DefaultEvery:
		return c.Every
	case c.Keep != 0:
		return 12 * time.Hour
	}
	return time.Hour
}

func (c Settings) checkLimits() error {
	switch {
	case c.interval() != 0 && c.interval() < minInterval:
		return badflag.Errorf("backup-every", "--backup-every %v: must be at least %v, or 0 for backups on request only", c.Every, minInterval)
	case c.Keep < 0 || c.Keep > maxKeep:
		return badflag.Errorf("backup-keep", "--backup-keep %d: must be between 1 and %d, or 0 for the default", c.Keep, maxKeep)
	case c.VerifyMiB < 0 || c.VerifyMiB > maxVerifyMiB:
		return badflag.Errorf("backup-verify-mib", "--backup-verify-mib %d: must be between 0 and %d", c.VerifyMiB, maxVerifyMiB)
	}
	return nil
}

// Cluster gives access to the cluster's settings and servers. With the zero value, only the flags apply.
type Cluster struct {
	Live *settings.Live
	// Loaded is closed when Live has caught up with the cluster.
	Loaded <-chan struct{}
	// Read returns the settings of a view.
	Read func(state.View) settings.Stored
	// Update changes the settings as the user of ctx.
	Update func(ctx context.Context, set settings.Values, unset []string) error
	// Peers returns the other servers.
	Peers func(context.Context) ([]Peer, error)
}

// CheckSettings returns an error for changed settings that no server could apply. It does not check the credentials,
// which are in another object.
func CheckSettings(changed settings.Overrides) error {
	limited := Settings{
		Every:     settings.Or(changed.BackupEvery, 0),
		Keep:      settings.Or(changed.BackupKeep, 0),
		VerifyMiB: settings.Or(changed.BackupVerifyMiB, 0),
	}
	if err := limited.checkLimits(); err != nil {
		return err
	}
	to := settings.Or(changed.BackupDestination, settings.Destination{})
	if to == (settings.Destination{}) {
		return nil
	}
	if storage.IsS3(to.Location) && !to.CredentialChain {
		to.Credentials = "unchecked"
	}
	_, err := openChosen(to)
	return err
}

// openChosen validates a destination that an administrator has chosen for all servers.
func openChosen(to settings.Destination) (storage.Storage, error) {
	opened, err := storage.New(configOf(to))
	if err == nil && !storage.IsS3(to.Location) && !filepath.IsAbs(to.Location) {
		err := errors.New("the backup destination must be s3://BUCKET/PREFIX, or the absolute path of a directory on the servers")
		return nil, &storage.Fault{Field: storage.FieldLocation, Reason: "a directory needs an absolute path, such as /mnt/backups", Err: err}
	}
	return opened, err
}

// valuesOf returns the cluster settings for a destination.
func valuesOf(to settings.Destination) settings.Values {
	values := settings.Values{}
	for key, value := range map[string]string{
		settings.BackupTo:            to.Location,
		"backup-s3-endpoint":         to.Endpoint,
		"backup-s3-region":           to.Region,
		"backup-s3-addressing":       to.Addressing,
		"backup-s3-ca-file":          to.CA,
		"backup-s3-credentials-file": to.Credentials,
	} {
		if value != "" {
			values[key] = value
		}
	}
	if to.CredentialChain {
		values["backup-s3-credential-chain"] = "true"
	}
	return values
}

// target is a set of valid settings, with their destination. It is immutable.
type target struct {
	Settings
	storage storage.Storage // nil if backups are disabled on this server
	own     server
	shared  bool // other servers may write to the same destination
}

func (s *Service) target() *target { return s.current.Load() }

func (s *Service) newTarget(c Settings) (*target, error) {
	if err := c.checkLimits(); err != nil {
		return nil, err
	}
	explicit := c.Storage.Location != ""
	config := c.Storage
	config.Location = cmp.Or(config.Location, s.defaultDirectory())
	opened, err := storage.New(config)
	if err != nil {
		return nil, badflag.Errorf("backup-to", "--backup-to: %w", err)
	}
	t := &target{Settings: c, storage: opened, shared: storage.IsS3(opened.Location())}
	t.own = server{
		Place:       s.config.Name + ":" + opened.Location(),
		Location:    opened.Location(),
		Every:       c.interval(),
		Keep:        cmp.Or(c.Keep, keepRecent),
		DefaultKeep: c.Keep == 0,
		Volumes:     explicit && c.Volumes,
		NoVolumes:   explicit && !c.Volumes,
	}
	if t.shared {
		t.own.Place = opened.Location() + " at " + strings.TrimRight(config.S3.Endpoint, "/")
	}
	return t, nil
}

func (s *Service) defaultDirectory() string {
	return filepath.Join(s.config.DataDir, backup.DefaultDirectory)
}

// awaitSettings keeps a new server from announcing its own disk before it knows the cluster's destination. It reports
// false if ctx ends first.
func (s *Service) awaitSettings(ctx context.Context) bool {
	if s.config.Cluster.Loaded == nil {
		return true
	}
	select {
	case <-s.config.Cluster.Loaded:
		return true
	case <-ctx.Done():
		return false
	}
}

// follow applies the cluster's settings. No attempt may be running.
func (s *Service) follow() {
	s.changed = s.config.Cluster.Live.Changed()
	next := s.resolve()
	if previous := s.current.Swap(next); previous.own.Place != next.own.Place {
		s.logger.Info("backups use the destination in the cluster's settings", "place", next.own.Place)
		wait.Notify(s.recordDue)
	}
}

// followInPlace applies the cluster's settings during an attempt, and reports false if they name another destination.
func (s *Service) followInPlace() bool {
	changed := s.config.Cluster.Live.Changed()
	next := s.resolve()
	if next.own.Place != s.target().own.Place {
		return false
	}
	s.changed = changed
	s.current.Store(next)
	return true
}

// resolve combines the flags with the cluster's settings. A setting with an invalid value keeps its last valid value.
func (s *Service) resolve() *target {
	live := s.config.Cluster.Live
	overrides := live.Get()
	flags := s.config.Settings
	next := *s.target()
	try := func(key string, change func(*Settings)) error {
		candidate := next.Settings
		change(&candidate)
		valid, err := s.newTarget(candidate)
		if err == nil {
			next = *valid
		}
		live.Fail(key, err)
		return err
	}
	_ = try("backup-every", func(c *Settings) { c.Every = settings.Or(overrides.BackupEvery, flags.Every) })
	_ = try("backup-keep", func(c *Settings) { c.Keep = settings.Or(overrides.BackupKeep, flags.Keep) })
	_ = try("backup-verify-mib", func(c *Settings) { c.VerifyMiB = settings.Or(overrides.BackupVerifyMiB, flags.VerifyMiB) })
	_ = try("backup-volumes", func(c *Settings) { c.Volumes = settings.Or(overrides.BackupVolumes, flags.Volumes) })
	to := flags.Storage
	if overrides.BackupDestination != nil {
		to = configOf(*overrides.BackupDestination)
		to.Reserved = flags.Storage.Reserved
	}
	if err := try(settings.BackupTo, func(c *Settings) { c.Storage = to }); err != nil {
		next.own.Unapplied = oneLine(fmt.Errorf("server %s cannot use the cluster's destination: %w; run `muster backup setup`", s.config.Name, err))
	}
	next.own.Chosen = identify(overrides.BackupDestination)
	return &next
}

// identify returns the value of server.Chosen.
func identify(to *settings.Destination) string {
	if to == nil {
		return ""
	}
	return fmt.Sprintf("%q %q", to.Location, to.Endpoint)
}

func (s *Service) stored(view state.View) settings.Stored {
	if s.config.Cluster.Read == nil {
		return settings.Stored{}
	}
	return s.config.Cluster.Read(view)
}

// currentServers omits the servers that have not seen the cluster's present destination, usually because they are down.
// What they have announced no longer receives backups.
func (s *Service) currentServers(view state.View) map[string]server {
	stored := s.stored(view)
	servers := s.servers(view)
	for name, known := range servers {
		flags := settings.Values{}
		if known.Chosen == "" { // A copied value does not replace the server's flag.
			flags[settings.BackupTo] = known.Location
		}
		overrides, _ := stored.Overrides(flags)
		if known.Chosen != identify(overrides.BackupDestination) {
			delete(servers, name)
		}
	}
	return servers
}

func configOf(to settings.Destination) storage.Config {
	return storage.Config{Location: to.Location, S3: storage.S3Config{
		Endpoint:        to.Endpoint,
		Region:          to.Region,
		Addressing:      to.Addressing,
		Credentials:     to.Credentials,
		CredentialChain: to.CredentialChain,
		CA:              to.CA,
	}}
}
