package imageregistry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// tagsTable maps NAME:TAG to the digest of a manifest.
	tagsTable = "_imagetags"
	// manifestsTable maps NAME@DIGEST of each pushed manifest to its subject's digest, if any.
	manifestsTable = "_imagemanifests"
	// unlistedTable has the NAME of each repository that also has the manifests that no repository lists. Only package
	// migrate writes it.
	unlistedTable = "_imageunlisted"
)

// stateTimeout limits a read or write of the replicated state.
const stateTimeout = 5 * time.Second

// errUnavailable means that the cluster has no leader, or a server is unreachable.
var errUnavailable = errors.New("the cluster is unavailable")

// names records each repository's manifests and tags. It is replicated, because a server that was down during
// a push would otherwise serve a stale tag.
type names struct{ replica Replica }

func (n names) read(ctx context.Context) (state.View, error) {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	view, err := n.replica.Read(ctx)
	if err != nil {
		return view, fmt.Errorf("read image names: %w: %w", errUnavailable, err)
	}
	return view, nil
}

// require returns errNotFound unless a condition holds. It asks the leader only if this server's state is not enough, so
// that a digest can be pulled without a leader.
func (n names) require(ctx context.Context, holds func(state.View) bool) error {
	local := n.replica.Store().View()
	if holds(local) {
		return nil
	}
	view, err := n.read(ctx)
	if err == nil && (view.Revision() == local.Revision() || !holds(view)) {
		return errNotFound
	}
	return err
}

func (n names) apply(ctx context.Context, operations ...*storev1.Operation) error {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	result, err := n.replica.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err != nil {
		return fmt.Errorf("write image names: %w: %w", errUnavailable, err)
	}
	if result.GetFailedOperation() >= 0 {
		return errChanged
	}
	return nil
}

func operation(table, key string, action storev1.Action, value digest.Digest) *storev1.Operation {
	return &storev1.Operation{Key: &storev1.Key{Resource: table, Name: key}, Action: action, Value: []byte(value)}
}

// digest resolves a tag, or returns errNotFound.
func (n names) digest(ctx context.Context, name, tag string) (digest.Digest, error) {
	view, err := n.read(ctx)
	if err != nil {
		return "", err
	}
	entry, ok := view.Get(state.Key{Resource: tagsTable, Name: name + ":" + tag})
	if !ok {
		return "", errNotFound
	}
	return digest.Digest(entry.Value()), nil
}

// add records a manifest in a repository, with a tag unless that is "".
func (n names) add(ctx context.Context, view state.View, name, tag string, put manifest) error {
	d, subject := put.digest, digest.Digest("")
	if s := put.references().Subject; s != nil {
		subject = s.Digest
	}
	operations := []*storev1.Operation{operation(manifestsTable, name+"@"+d.String(), storev1.Action_ACTION_PUT, subject)}
	if tag != "" {
		operations = append(operations, operation(tagsTable, name+":"+tag, storev1.Action_ACTION_PUT, d))
	}
	operations = append(operations, recordPush(view, name, tag, put)...)
	return n.apply(ctx, operations...)
}

// removeTag removes a tag; errNotFound if there is none.
func (n names) removeTag(ctx context.Context, name, tag string) error {
	if _, err := n.digest(ctx, name, tag); err != nil {
		return err
	}
	return n.apply(ctx, operation(tagsTable, name+":"+tag, storev1.Action_ACTION_DELETE, ""))
}

// removeManifest removes a manifest and its tags from a repository. known reports whether it existed, and
// last whether no other repository has it.
func (n names) removeManifest(ctx context.Context, name string, d digest.Digest) (known, last bool, err error) {
	view, err := n.read(ctx)
	if err != nil {
		return false, false, err
	}
	last = true
	var operations []*storev1.Operation
	for owner, key := range holders(view, d) {
		if owner != name {
			last = false
			continue
		}
		operations = append(operations, operation(key.Resource, key.Name, storev1.Action_ACTION_DELETE, ""))
	}
	if len(operations) == 0 {
		return false, last, nil
	}
	operations = append(operations, operation(pushesTable, imageKey(name, d), storev1.Action_ACTION_DELETE, ""))
	return true, last, n.apply(ctx, operations...)
}

// holders yields the repositories that contain a manifest, with the keys that record it.
func holders(view state.View, d digest.Digest) iter.Seq2[string, state.Key] {
	return func(yield func(string, state.Key) bool) {
		for entry := range view.List(tagsTable, "") {
			name, _, _ := strings.CutLast(entry.Key.Name, ":")
			if string(entry.Value()) == d.String() && !yield(name, state.Key{Resource: tagsTable, Name: entry.Key.Name}) {
				return
			}
		}
		for entry := range view.List(manifestsTable, "") {
			name, held, _ := strings.CutLast(entry.Key.Name, "@")
			if held == d.String() && !yield(name, state.Key{Resource: manifestsTable, Name: entry.Key.Name}) {
				return
			}
		}
	}
}

// byName sorts case-insensitively, as the specification sorts tags, and breaks ties by case.
func byName(a, b string) int {
	return cmp.Or(strings.Compare(strings.ToLower(a), strings.ToLower(b)), strings.Compare(a, b))
}

// tags of a repository, in order.
func (n names) tags(ctx context.Context, name string) ([]string, error) {
	view, err := n.read(ctx)
	if err != nil {
		return nil, err
	}
	tags := []string{}
	for rest := range withPrefix(view, tagsTable, name+":") {
		// registry.example:5000/app:1 begins with "registry.example:", too.
		if validTag().MatchString(rest) {
			tags = append(tags, rest)
		}
	}
	if len(tags) == 0 {
		for range withPrefix(view, manifestsTable, name+"@") {
			return tags, nil
		}
		return nil, errNotFound
	}
	slices.SortFunc(tags, byName)
	return tags, nil
}

// repositories returns the non-empty repositories, sorted.
func (n names) repositories(ctx context.Context) ([]string, error) {
	view, err := n.read(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]bool{}
	for table, separator := range map[string]string{tagsTable: ":", manifestsTable: "@"} {
		for entry := range view.List(table, "") {
			name, _, _ := strings.CutLast(entry.Key.Name, separator)
			found[name] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), byName), nil
}

// referrers are the manifests of a repository with this subject, in order.
func (n names) referrers(ctx context.Context, name string, subject digest.Digest) ([]digest.Digest, error) {
	view, err := n.read(ctx)
	if err != nil {
		return nil, err
	}
	var out []digest.Digest
	for rest, value := range withPrefix(view, manifestsTable, name+"@") {
		if value == subject.String() {
			out = append(out, digest.Digest(rest))
		}
	}
	return out, nil
}

// withPrefix yields the suffixes and values of the names that start with prefix.
func withPrefix(view state.View, table, prefix string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for entry := range view.ListAfter(table, "", state.Key{Resource: table, Name: prefix}) {
			rest, ok := strings.CutPrefix(entry.Key.Name, prefix)
			if !ok || !yield(rest, string(entry.Value())) {
				return
			}
		}
	}
}
