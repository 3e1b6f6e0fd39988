package filesync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/threeway"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/internal/model/agentexec"
	"github.com/musterhq/muster/internal/text/shell"
)

// decision says what happens to the changes that the volume lacks.
type decision struct {
	copied, pending []threeway.Change
	// kept are the conflicts that the service wins.
	kept []string
}

func (d *Directory) decide(t transfer) (result decision, _ error) {
	groups := threeway.Decide(d.diff.Changes, d.local.List, t.remote.entries())
	if err := d.resolve(groups); err != nil {
		return result, err
	}
	for _, g := range groups {
		choice, err := d.choose(t, g)
		if err != nil {
			return result, err
		}
		switch choice {
		case conflict.TakeLocal:
			result.copied = append(result.copied, g.Changes...)
		case conflict.KeepService:
			result.kept = append(result.kept, d.question(g))
		case conflict.Undecided:
			result.pending = append(result.pending, g.Changes...)
		}
	}
	return result, nil
}

// resolve adds the choices for the conflicts that have none. An unattended command leaves them undecided.
func (d *Directory) resolve(groups []threeway.Group) error {
	var open []string
	for _, g := range groups {
		if g.Conflict && d.choices[d.question(g)] == conflict.Undecided {
			open = append(open, d.question(g))
		}
	}
	choices, err := d.Policy.Resolve(open)
	maps.Copy(d.choices, choices)
	if err != nil && d.Unattended {
		d.notCopied("changes conflict with the service's files, and are not copied: %s: run `muster compose restart` with --%s or --%s "+
			"in a directory that has the project's files", conflict.Names(open), conflict.KeepFlag, conflict.TakeFlag)
		return nil
	}
	return err
}

// question names a group for the user.
func (d *Directory) question(g threeway.Group) string {
	copied, deleted := d.names(g.Changes)
	switch {
	case g.Bond == threeway.Deletions:
		return fmt.Sprintf("%s (you have deleted %d files)", d.local.Name, len(deleted))
	case g.Bond == threeway.Database:
		return d.local.display(g.Path) + " (an SQLite database)"
	case g.Bond == threeway.Binaries && len(g.Changes) > 1:
		return fmt.Sprintf("%s (binary files that may belong together)", conflict.Names(append(copied, deleted...)))
	case g.Changes[0].IsDeletion():
		return d.local.display(g.Changes[0].Path) + " (deleted locally)"
	}
	return d.local.display(g.Changes[0].Path)
}

// choose follows resolve. It rejects the replacement of an SQLite database that a service may have open.
func (d *Directory) choose(t transfer, g threeway.Group) (conflict.Choice, error) {
	choice := conflict.TakeLocal
	if g.Conflict {
		choice = d.choices[d.question(g)]
	}
	replacesDatabase := choice == conflict.TakeLocal && g.Bond == threeway.Database && t.remote[g.Path].Type != agentexec.Missing
	switch {
	case replacesDatabase && d.Policy.Choice == conflict.KeepService:
		return conflict.KeepService, nil
	case !replacesDatabase || len(t.Users) == 0:
		return choice, nil
	}
	err := fmt.Errorf("the SQLite database %s has changed, but cannot be replaced while a service may have it open: "+
		"first run `muster compose stop %s`, or keep the service's database with --%s",
		d.local.display(g.Path), strings.Join(t.Users, " "), conflict.KeepFlag)
	if d.Unattended {
		d.notCopied("%v", err)
		return conflict.Undecided, nil
	}
	return conflict.Undecided, err
}

// checkDatabases reports the data directories that have changed locally, as after a return to Docker. They stop a start, which
// could use older data than the user has, but not the update of a deployed service.
func (d *Directory) checkDatabases() error {
	if len(d.diff.Databases) == 0 || d.Policy.Choice == conflict.KeepService {
		return nil
	}
	var names []string
	for _, dir := range slices.Sorted(maps.Keys(d.diff.Databases)) {
		names = append(names, d.local.display(dir))
	}
	problem := fmt.Sprintf("the database in %s has changed, but is not copied, because its files must not mix with those in volume %s",
		conflict.Names(names), d.claim)
	if d.Unattended {
		d.notCopied("%s", problem)
		return nil
	}
	err := fmt.Errorf("%s\nto keep the volume's database, run:\n  %s --%s\n"+
		"to replace all of the volume's data with the local files, run:\n  %s\n  muster volume import %s %s -n %s --overwrite",
		problem, d.Policy.Command, conflict.KeepFlag, d.DownCommand(), d.claim, shell.Quote(d.local.Path), d.Namespace)
	if d.Starting {
		return err
	}
	d.notCopied("%v", err)
	return nil
}

func (d *Directory) notCopied(format string, args ...any) {
	d.Report.Warn(report.Warning{Kind: report.FilesNotCopied, Message: fmt.Sprintf(format, args...)})
}

func (d *Directory) warnOfForeignFiles() {
	if len(d.diff.Foreign) == 0 || d.base.Origin == d.local.List.Origin {
		return
	}
	var names []string
	for _, name := range d.diff.Foreign {
		names = append(names, d.local.display(name))
	}
	d.Report.Warnf("volume %s keeps the files that came from another machine or directory, and that are missing here: %s",
		d.claim, conflict.Names(names))
}

func (d *Directory) perform(ctx context.Context, t transfer, decided decision) error {
	subject := "volume " + d.claim
	if err := d.saveReplaced(ctx, t, decided.copied); err != nil {
		return fmt.Errorf("save the service's version: %w", err)
	}
	if err := t.run(ctx, decided.copied); err != nil {
		return err
	}
	copied, deleted := d.names(decided.copied)
	if len(copied) > 0 {
		d.Report.Progress(subject, "copied "+conflict.Names(copied))
	}
	if len(deleted) > 0 {
		d.Report.Progress(subject, "deleted "+conflict.Names(deleted))
	}
	if len(decided.kept) > 0 {
		d.Report.Progress(subject, "kept the service's version of "+conflict.Names(decided.kept))
	}
	return nil
}

// saveReplaced downloads the files that the service has written, and that the changes replace. In the volume, a copy could be
// served, or be read as configuration.
func (d *Directory) saveReplaced(ctx context.Context, t transfer, changes []threeway.Change) error {
	written := slices.DeleteFunc(slices.Clone(changes), func(c threeway.Change) bool {
		present := entryOf(t.remote[c.Path])
		return t.remote[c.Path].Type != agentexec.File || present.Equal(c.Base) || present.Equal(c.Local)
	})
	if len(written) == 0 {
		return nil
	}
	dir, err := replacedDirectory(d.Namespace + "-" + d.claim)
	if err != nil {
		return err
	}
	for _, c := range written {
		if !filepath.IsLocal(filepath.FromSlash(c.Path)) {
			return fmt.Errorf("%q is no valid path on this machine", c.Path)
		}
		if err := t.save(ctx, c.Path, filepath.Join(dir, filepath.FromSlash(c.Path))); err != nil {
			return err
		}
	}
	d.Report.Warnf("your files replace the service's version in volume %s, which is saved in %s", d.claim, dir)
	return nil
}

// replacedDirectory creates a directory outside the project, which may itself be mounted.
func replacedDirectory(name string) (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if state == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", errors.New("neither XDG_STATE_HOME nor HOME is set")
		}
		state = filepath.Join(home, ".local", "state")
	}
	parent := filepath.Join(state, "muster", "replaced")
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, name+time.Now().Format("-20060102-150405-"))
}
