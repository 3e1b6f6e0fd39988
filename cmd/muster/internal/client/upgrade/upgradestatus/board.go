// Package upgradestatus stores the progress of an upgrade in objects that every version of Muster supports.
// One ConfigMap contains the order, the current turn and the servers' reports. Nodes may not read it, so they
// receive the order and report through Node annotations.
package upgradestatus

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/membership/upgrading"
	"github.com/musterhq/muster/sdk"
)

// State is the state of a machine's version change.
type State string

// The states. A machine that has never changed its version has none.
const (
	Waiting State = "waiting"
	Trying  State = "trying"
	Reached State = "done"
	Failed  State = "failed"
)

// Report is the status of a machine. Only that machine's upgrader writes it.
type Report struct {
	// Version is the last healthy version, and Present lists all installed versions.
	Version string   `json:"version"`
	Present []string `json:"present,omitempty"`
	Arch    string   `json:"arch"`
	// Node is the name of the node on a server's machine.
	Node string `json:"node,omitempty"`
	Attempt
}

// Attempt is a machine's last version change.
type Attempt struct {
	// Serial of the order; 0 for a version from the package manager.
	Serial int64  `json:"serial,omitempty"`
	Target string `json:"target,omitempty"`
	State  State  `json:"state,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Begun is when the symlink was switched, and Level the cluster's feature level at that time.
	Begun time.Time `json:"begun,omitzero"`
	Level uint32    `json:"level,omitempty"`
	// Until is when other servers stop waiting for a server in state Trying, which may be permanently lost.
	Until time.Time `json:"until,omitzero"`
}

// Board is the content of the upgrade status ConfigMap.
type Board struct {
	// Order is signed; see order.Open.
	Order    string
	Progress Progress
	Servers  map[string]Report
	stored   *corev1.ConfigMap
}

// Read returns the board, which is empty if the ConfigMap does not exist. Unparsable parts are also empty;
// their writers recreate them.
func Read(ctx context.Context, client *sdk.Client) (*Board, error) {
	stored, err := sdk.Get[*corev1.ConfigMap](ctx, client, upgrading.Namespace, upgrading.Name)
	if apierrors.IsNotFound(err) {
		stored, err = &corev1.ConfigMap{Namespace: upgrading.Namespace, Name: upgrading.Name}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read upgrade status: %w", err)
	}
	b := &Board{Order: stored.Data["order"], Progress: decode[Progress](stored.Data["progress"]), Servers: map[string]Report{}, stored: stored}
	maps.Copy(b.Servers, decode[map[string]Report](stored.Data["servers"]))
	return b, nil
}

// Write saves any changes. It fails if another writer has changed the board since Read, which lets servers
// take turns without electing a leader.
func (b *Board) Write(ctx context.Context, client *sdk.Client, now time.Time) error {
	data := map[string]string{"order": b.Order, "progress": encode(b.Progress), "servers": encode(b.Servers)}
	if why := b.Unfinished(now); why != "" {
		data[upgrading.Unfinished] = why
	} else if b.Progress.Phase == Done {
		data[upgrading.Finished] = b.Progress.Since.UTC().Format(time.RFC3339)
	}
	if maps.Equal(data, b.stored.Data) {
		return nil
	}
	changed, save := b.stored.DeepCopy(), sdk.Update[*corev1.ConfigMap]
	changed.Data = data
	if changed.ResourceVersion == "" {
		save = sdk.Create[*corev1.ConfigMap]
	}
	stored, err := save(ctx, client, changed)
	if err != nil {
		return fmt.Errorf("write upgrade status: %w", err)
	}
	b.stored = stored
	return nil
}

// Overtaken reports whether an error from Write is a conflict, after which the board must be reread.
func Overtaken(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }

// Unfinished returns why a rollback must remain possible, or "". Upgraders of different versions store this
// text, and would overwrite each other's if it differed.
func (b *Board) Unfinished(now time.Time) string {
	if phase := b.Progress.Phase; phase == Running || phase == Stopped {
		return "the upgrade is " + string(phase)
	}
	if name := b.Trying("", now); name != "" {
		return "server " + name + " is trying another version"
	}
	return ""
}

// Trying returns a server in state Trying, other than except.
func (b *Board) Trying(except string, now time.Time) string {
	for _, name := range slices.Sorted(maps.Keys(b.Servers)) {
		if r := b.Servers[name]; name != except && r.State == Trying && now.Before(r.Until) {
			return name
		}
	}
	return ""
}

func decode[T any](text string) (value T) {
	if json.Unmarshal([]byte(text), &value) != nil {
		return *new(T)
	}
	return value
}

func encode(value any) string {
	text, _ := json.Marshal(value) // plain structs cannot fail
	return string(text)
}
