package hostpaths

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/poddata"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// Table holds the policies in JSON, by Handle. No client can write to it, and it outlives a Node.
	Table = "_hostpaths"
	// maxPath is Linux's PATH_MAX.
	maxPath = 4096
)

// Policy is a decision about a path of a node, and about everything below that path.
type Policy struct {
	Node    string `json:"node"`
	Path    string `json:"path"`
	Include bool   `json:"include"`
	// Automatic is set if a backup has decided, and not an administrator. Obstacle is then why the path is not included.
	// Both require level.DefaultProtection.
	Automatic bool   `json:"automatic,omitempty"`
	Obstacle  string `json:"obstacle,omitempty"`
}

// Title names a host path in messages.
func Title(node, path string) string { return node + ":" + path }

// Handle returns the name that takes the place of a volume handle in backups.
func Handle(node, path string) string {
	sum := sha256.Sum256([]byte(Title(node, path)))
	return fmt.Sprintf("host-%x", sum[:16])
}

// Clean returns the canonical form of a path that a user has entered.
func Clean(entered string) (string, error) {
	if !path.IsAbs(entered) || len(entered) > maxPath || strings.ContainsFunc(entered, unicode.IsControl) {
		return "", fmt.Errorf("%.200q is not an absolute path", entered)
	}
	return path.Clean(entered), nil
}

// Policies are all policies of a cluster.
type Policies []Policy

// PoliciesIn returns the policies of a state.
func PoliciesIn(view state.View) Policies {
	var all Policies
	for e := range view.List(Table, "") {
		var p Policy
		if bounded.UnmarshalJSON(e.Value(), &p) == nil {
			all = append(all, p)
		}
	}
	return all
}

// For returns the policy that is closest to a path.
func (all Policies) For(node, path string) (closest Policy, ok bool) {
	for _, p := range all {
		if p.Node == node && poddata.Within(path, p.Path) && len(p.Path) > len(closest.Path) {
			closest, ok = p, true
		}
	}
	return closest, ok
}

// HandlesOf returns the handles of the included directories that overlap some directories of a node.
func (all Policies) HandlesOf(node string, dirs []string) []string {
	var handles []string
	for _, dir := range dirs {
		for _, p := range all {
			if p.Include && p.Node == node && (poddata.Within(dir, p.Path) || poddata.Within(p.Path, dir)) {
				handles = append(handles, Handle(p.Node, p.Path))
			}
		}
	}
	return handles
}

// SupersededBy returns the automatic policies below a path, which a decision about that path replaces.
func (all Policies) SupersededBy(next Policy) Policies {
	return slices.DeleteFunc(slices.Clone(all), func(p Policy) bool { return !next.supersedes(p) })
}

func (p Policy) supersedes(other Policy) bool {
	isBelow := other.Node == p.Node && other.Path != p.Path && poddata.Within(other.Path, p.Path)
	return isBelow && other.Automatic && p.Obstacle == ""
}

// Check returns why a policy cannot be added. A backup takes a whole directory, so no other policy may be below an
// included one.
func (all Policies) Check(next Policy) error {
	if poddata.IsSystem(next.Path) {
		return fmt.Errorf("%s belongs to the system, and is never backed up: choose a directory with an application's data", next.Path)
	}
	for _, p := range all {
		switch {
		case p.Node != next.Node, p.Path == next.Path, next.supersedes(p):
		case p.Include && poddata.Within(next.Path, p.Path):
			return fmt.Errorf("backups include all of %s: to decide for its parts, first run `muster backup host-path reset %s --node %s`",
				Title(p.Node, p.Path), p.Path, p.Node)
		case next.Include && poddata.Within(p.Path, next.Path):
			return fmt.Errorf("%s contains %s, which has its own policy: first run `muster backup host-path reset %[2]s --node %[3]s`",
				next.Path, p.Path, p.Node)
		}
	}
	return nil
}

func (p Policy) key() *storev1.Key {
	return &storev1.Key{Resource: Table, Name: Handle(p.Node, p.Path)}
}

// Put returns the operation that stores a policy.
func (p Policy) Put() *storev1.Operation {
	value, _ := json.Marshal(p) // Strings can always be encoded.
	return &storev1.Operation{Key: p.key(), Action: storev1.Action_ACTION_PUT, Value: value}
}

// Remove returns the operation that deletes a policy.
func (p Policy) Remove() *storev1.Operation {
	return &storev1.Operation{Key: p.key(), Action: storev1.Action_ACTION_DELETE}
}
