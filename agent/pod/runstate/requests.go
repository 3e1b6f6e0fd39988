package runstate

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// Requested is the lasting effect of the requests for one container.
type Requested struct {
	// Last is the latest request that the agent has accepted.
	Last    dockercompat.Request `json:"last"`
	Stopped bool                 `json:"stopped,omitempty"`
	// First is the attempt of the last requested start. It replaces earlier instances, and restarts count from it.
	First int `json:"first,omitempty"`
	// Rebooted is the first attempt after the last reboot. Restarts count from it, unless First is later.
	Rebooted int `json:"rebooted,omitempty"`
	// The instance with the attempt Signalled counts as stopped if it exits before SignalExpiry.
	Signalled    int       `json:"signalled,omitempty"`
	SignalExpiry time.Time `json:"signalExpiry,omitzero"`
}

func (t *Tracker) requestsPath() string { return filepath.Join(t.Dir, "requests.json") }

// SaveRequests adds to State.Requested. Call it before acting, so that no agent acts twice or restarts a stopped container.
func (t *Tracker) SaveRequests(accepted map[string]Requested) error {
	all := maps.Clone(t.Requested)
	maps.Copy(all, accepted)
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	err = os.MkdirAll(t.Dir, 0o750)
	if err == nil {
		err = durable.ReplaceFile(t.requestsPath(), text, 0o600)
	}
	if durable.IsDiskFull(err) && onlyStops(accepted) {
		err = nil // The container may be what fills the disk. The next agent finds the request on the pod, and repeats the stop.
	}
	if err != nil {
		return fmt.Errorf("record container requests: %w", err)
	}
	t.Requested = all
	return nil
}

func onlyStops(requests map[string]Requested) bool {
	for _, r := range requests {
		if r.Last.Action != dockercompat.Stop {
			return false
		}
	}
	return true
}

// ResetLimit gives a container all its restarts again after a reboot. The container also starts if the disk is full.
func (t *Tracker) ResetLimit(container string, attempt int) {
	r := t.Requested[container]
	r.Rebooted = attempt
	if err := t.SaveRequests(map[string]Requested{container: r}); err != nil {
		t.Log.Warn("resetting the restart limit failed", "container", container, "error", err)
	}
}

// loadRequests reads the record of an earlier agent, once.
func (t *Tracker) loadRequests() error {
	if t.Requested != nil {
		return nil
	}
	text, err := os.ReadFile(t.requestsPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var recorded map[string]Requested
	_ = json.Unmarshal(text, &recorded) // Without a valid record, the pod's latest requests are carried out again.
	t.Requested = map[string]Requested{}
	maps.Copy(t.Requested, recorded)
	return nil
}
