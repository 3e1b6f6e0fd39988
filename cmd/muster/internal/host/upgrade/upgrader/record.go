package upgrader

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/linux/durable"
)

// record is the upgrader's state. It is saved before each action, so that a rollback needs neither the
// cluster nor this process.
type record struct {
	// Seen is the highest order serial seen, and Followed that of the last order acted on.
	Seen     int64 `json:"seen,omitempty"`
	Followed int64 `json:"followed,omitempty"`
	// Previous is the version before the one in use.
	Previous string `json:"previous,omitempty"`
	// Services ran Muster when the last trial began.
	Services []string              `json:"services,omitempty"`
	Last     upgradestatus.Attempt `json:"last,omitzero"`
	Trial    *trial                `json:"trial,omitempty"`
}

// trial is a version change that has not yet passed its health checks or been rolled back.
type trial struct {
	From    string        `json:"from"`
	To      string        `json:"to"`
	Timeout time.Duration `json:"timeout"`
	// Starts counts the attempts, because a version may crash the whole machine.
	Starts int `json:"starts"`
	// Failure is set once a rollback is decided.
	Failure string `json:"failure,omitempty"`
}

func (u *upgrader) load() error {
	content, err := os.ReadFile(u.Layout.Record())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(content, &u.record)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w: check that %s points to the right version, then delete the file", u.Layout.Record(), err, u.Layout.Link())
	}
	return nil
}

func (u *upgrader) save() error {
	content, err := json.Marshal(u.record)
	if err != nil {
		return err
	}
	return durable.ReplaceFile(u.Layout.Record(), content, 0o600)
}
