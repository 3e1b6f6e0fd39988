package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/musterhq/muster/services/apiserver/backup"
)

// keys returns the keys to try on a backup.
func (r *Restore) keys() []backup.Key {
	if len(r.Keys) > 0 {
		return r.Keys
	}
	return slices.Concat(r.SavedKeys...)
}

// adoptSavedKeys sets Keys to the saved file that opens the chosen backup, so that the new machines get no other
// cluster's keys. It does not guess between clusters.
func (r *Restore) adoptSavedKeys(ctx context.Context) error {
	if len(r.Keys) > 0 || len(r.SavedKeys) == 0 {
		return nil
	}
	ambiguous := errors.New("this computer has several recovery keys for these backups: " + keyRemedy)
	var own []backup.Key
	var others [][]backup.Key
	for _, file := range r.SavedKeys {
		switch {
		case !slices.ContainsFunc(file, func(key backup.Key) bool { return key.ID() == r.contents.KeyID }):
			others = append(others, file)
		case own != nil && own[0] != file[0]:
			return ambiguous
		case len(file) > len(own):
			own = file
		}
	}
	r.SavedKeys = others
	opensOther, err := r.opensOtherCluster(ctx)
	if err != nil {
		return err
	}
	if opensOther {
		return ambiguous
	}
	r.Keys, r.SavedKeys = own, nil
	return nil
}

// opensOtherCluster reports whether SavedKeys open the newest backup of any cluster in the destination.
func (r *Restore) opensOtherCluster(ctx context.Context) (bool, error) {
	if r.named || len(r.SavedKeys) == 0 {
		return false, nil
	}
	all, err := r.listNewestFirst(ctx)
	if err != nil {
		return false, err
	}
	seen := map[string]bool{}
	for _, name := range all {
		if seen[name.Cluster] {
			continue
		}
		seen[name.Cluster] = true
		_, err := r.describe(ctx, name.String())
		if err == nil {
			return true, nil
		}
		if !isLocked(err) && !errors.Is(err, backup.ErrDamaged) {
			return false, err
		}
	}
	return false, nil
}
