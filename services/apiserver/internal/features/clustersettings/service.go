// Package clustersettings connects a server to the cluster's settings. It passes their current values to the server's
// components, records the server's own flags, and validates changes. Package settings has the rules.
package clustersettings

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxAttempts limits the retries after concurrent changes.
const maxAttempts = 5

// Replica is the replicated store. Read is linearizable, and blocks until the cluster responds or ctx ends.
type Replica interface {
	Read(ctx context.Context) (state.View, error)
	Store() *state.Store
}

// Config is what the service needs.
type Config struct {
	// Name is the server's name, and Installation identifies its data directory.
	Name, Installation string
	Replica            Replica
	Objects            *objects.Service
	// Members returns the names of all servers. It does not block.
	Members func() []string
	// Flags returns the server's own values. With an error, a file's content is missing.
	Flags func() (settings.Values, error)
	// Check validates the changed settings, beyond their syntax.
	Check          func(changed settings.Overrides) error
	IsClusterAdmin func(access.User) bool
	Live           *settings.Live
	Logger         *slog.Logger
}

// Service follows and changes the cluster's settings.
type Service struct {
	config Config
	loaded chan struct{}
	// invalid has the keys whose stored value could not be parsed.
	invalid map[string]error
	last    atomic.Pointer[followed]
}

// New returns a service, and passes the settings in the server's own state to Config.Live.
func New(config Config) *Service {
	s := &Service{config: config, loaded: make(chan struct{})}
	flags, _ := config.Flags() // Only the keys matter here.
	s.follow(config.Replica.Store().View(), flags)
	return s
}

// Loaded is closed when Config.Live has the settings of a state that has caught up with the cluster.
func (s *Service) Loaded() <-chan struct{} { return s.loaded }

// Read returns the settings of a view.
func Read(view state.View) settings.Stored {
	return settings.Read(objectsIn(view, settings.Name), objectsIn(view, settings.FilesName))
}

func objectsIn(view state.View, name string) settings.Objects {
	var found settings.Objects
	if configMap := new(corev1.ConfigMap); decode(view, "configmaps", name, configMap) {
		found.ConfigMap = configMap
	}
	if secret := new(corev1.Secret); decode(view, "secrets", name, secret) {
		found.Secret = secret
	}
	return found
}

func decode(view state.View, resource, name string, obj settings.Object) bool {
	entry, ok := view.Get(state.Key{Resource: resource, Namespace: settings.Namespace, Name: name})
	if !ok || obj.Unmarshal(entry.Value()) != nil {
		return false
	}
	obj.SetResourceVersion(strconv.FormatUint(entry.ModRevision, 10))
	return true
}

// Update sets and unsets settings in one transaction, as the user of ctx. When it returns, this server's Live may not
// have the new values yet.
func (s *Service) Update(ctx context.Context, set settings.Values, unset []string) (err error) {
	for range maxAttempts {
		var view state.View
		view, err = s.config.Replica.Read(ctx)
		if err != nil {
			return err
		}
		err = s.store(ctx, settings.Update(objectsIn(view, settings.Name), objectsIn(view, settings.FilesName), set, unset))
		if !isConcurrent(err) {
			break
		}
	}
	return err
}

func isConcurrent(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err)
}

func (s *Service) store(ctx context.Context, changed []settings.Object) error {
	var changes []objects.Change
	for _, obj := range changed {
		kind, ok := s.config.Objects.Kinds().Of(obj)
		if !ok {
			return errors.New("the server does not serve ConfigMaps and Secrets")
		}
		change := objects.Change{Target: objects.Target{Kind: kind, Namespace: settings.Namespace}}
		if obj.GetResourceVersion() == "" {
			change.Create = obj
		} else {
			change.Target.Name = obj.GetName()
			change.Update = obj
		}
		changes = append(changes, change)
	}
	if len(changes) == 0 {
		return nil
	}
	_, err := s.config.Objects.Transact(ctx, changes, false)
	return err
}
