package restore

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

const (
	backupOccasion      = recoveryv1.Occasion_OCCASION_BACKUP
	updateOccasion      = recoveryv1.Occasion_OCCASION_UPDATE
	deletionOccasion    = recoveryv1.Occasion_OCCASION_DELETION
	replacementOccasion = recoveryv1.Occasion_OCCASION_REPLACEMENT
	otherOccasion       = recoveryv1.Occasion_OCCASION_OTHER
)

// ErrChoose means that only the user can say which restore point is wanted.
var ErrChoose = errors.New("choose a restore point with --at")

// At selects a restore point. The zero value selects the obvious restore point of a deleted target.
type At struct {
	// Text is an ID, revision/NUMBER or a time.
	Text string
	// Time is the value of Text as a time, or zero.
	Time time.Time
	// Gaps says what the list of restore points may lack.
	Gaps []*recoveryv1.Gap
}

// hidesPoints reports whether a usable restore point may be missing. The trash of a node that is down is not usable.
func hidesPoints(gap *recoveryv1.Gap) bool {
	return gap.GetCause() == recoveryv1.Cause_CAUSE_FAILED && gap.GetSource() != recoveryv1.Source_SOURCE_TRASH
}

// Choose returns the restore point that at selects. Only an ID selects replaced data, so that a repeated restore does not
// reverse itself. From an incomplete list, only an ID or the capture of a revision is chosen.
func Choose(t *recoveryv1.Timeline, at At) (*recoveryv1.Moment, error) {
	chosen, err := choose(t, at)
	isCapture := strings.HasPrefix(at.Text, "revision/") && chosen.GetOccasion() == updateOccasion
	isExact := err == nil && (hasID(chosen, at.Text) || isCapture)
	if isExact || !slices.ContainsFunc(at.Gaps, hidesPoints) {
		return chosen, err
	}
	return nil, fmt.Errorf("the list of restore points is incomplete: fix the cause and repeat the command, or %w", ErrChoose)
}

func choose(t *recoveryv1.Timeline, at At) (*recoveryv1.Moment, error) {
	all := t.GetMoments()
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no restore points: updates, snapshots and backups create them", title(t.GetTarget()))
	}
	if i := slices.IndexFunc(all, func(m *recoveryv1.Moment) bool { return hasID(m, at.Text) }); i >= 0 {
		return all[i], nil
	}
	all = slices.DeleteFunc(slices.Clone(all), func(m *recoveryv1.Moment) bool {
		return m.GetOccasion() == replacementOccasion || m.GetOccasion() == otherOccasion
	})
	number, isRevision := strings.CutPrefix(at.Text, "revision/")
	switch {
	case at.Text == "":
		return obvious(t, all)
	case isRevision:
		return ofRevision(t, all, number)
	case at.Time.IsZero():
		return nil, fmt.Errorf("--at %q is neither a time nor the ID of a restore point of %s: --list shows the IDs, "+
			"and a time looks like \"2 hours ago\" or \"2026-01-31 08:00\"", at.Text, title(t.GetTarget()))
	}
	for _, m := range all {
		isUsable := m.GetUnavailable() == "" && (len(m.GetPoints()) > 0 || t.GetDeleted())
		if isUsable && !m.GetTime().AsTime().Truncate(time.Second).After(at.Time) {
			return m, nil
		}
	}
	return nil, fmt.Errorf("%s has no restore point from %s or earlier: --list shows the restore points", title(t.GetTarget()), localTime(at.Time))
}

// hasID also accepts the IDs of single points, such as backup/FILE.
func hasID(m *recoveryv1.Moment, id string) bool {
	return m.GetId() == id || slices.ContainsFunc(m.GetPoints(), func(p *recoveryv1.Point) bool { return p.GetId() == id })
}

// obvious returns the last state of a deleted target. After several deletions, the newest data may be that of an empty successor.
func obvious(t *recoveryv1.Timeline, all []*recoveryv1.Moment) (*recoveryv1.Moment, error) {
	all = fromLastDeletion(all)
	if !t.GetDeleted() || len(all) == 0 || all[0].GetUnavailable() != "" {
		return nil, ErrChoose
	}
	hasRival := slices.ContainsFunc(all[1:], func(m *recoveryv1.Moment) bool { return m.GetOccasion() == deletionOccasion && len(m.GetPoints()) > 0 })
	if hasRival && len(all[0].GetPoints()) > 0 {
		return nil, ErrChoose
	}
	return all[0], nil
}

// fromLastDeletion omits the newest restore points if they have only PVCs that the last deletion has kept. Backups continue for these PVCs.
func fromLastDeletion(all []*recoveryv1.Moment) []*recoveryv1.Moment {
	i := slices.IndexFunc(all, func(m *recoveryv1.Moment) bool { return m.GetOccasion() == deletionOccasion })
	if i < 0 || all[i].GetChange() == 0 {
		return all
	}
	wasDeleted := func(p *recoveryv1.Point) bool {
		return slices.ContainsFunc(all[i].GetPoints(), func(deleted *recoveryv1.Point) bool { return deleted.GetClaim() == p.GetClaim() })
	}
	for _, later := range all[:i] {
		if later.GetOccasion() == updateOccasion || slices.ContainsFunc(later.GetPoints(), wasDeleted) {
			return all
		}
	}
	return all[i:]
}

// ofRevision returns the last data of a revision. A backup may have begun before the update and ended after it.
func ofRevision(t *recoveryv1.Timeline, all []*recoveryv1.Moment, text string) (*recoveryv1.Moment, error) {
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 {
		return nil, fmt.Errorf("--at revision/%s: the revision must be a number", text)
	}
	all = slices.DeleteFunc(all, func(m *recoveryv1.Moment) bool { return int(m.GetRevision()) != number || len(m.GetPoints()) == 0 })
	if i := slices.IndexFunc(all, func(m *recoveryv1.Moment) bool { return m.GetOccasion() == updateOccasion }); i >= 0 {
		return all[i], nil
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no restore point of revision %d: --list shows the restore points, and `muster undo` rolls back without the data",
			title(t.GetTarget()), number)
	}
	return all[0], nil
}
