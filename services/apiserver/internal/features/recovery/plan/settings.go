package plan

import (
	"slices"

	"github.com/musterhq/muster/internal/model/settings"
)

// protectDestination rejects the return of a backup destination without its credentials, which the history does not
// record. The servers would send the present credentials to the former endpoint, and all backups would fail.
func (p *planner) protectDestination() {
	secret := Key{secretKind, settings.Namespace, settings.Name}
	lost := slices.ContainsFunc(p.Change.Objects, func(d Delta) bool {
		had := d.Key() == secret && d.Before != nil && field(d.Before, "data", "backup-s3-credentials-file") != nil
		return had && d.SecretChanged
	})
	if !lost {
		return
	}
	destination := func(o *Object) [2]string {
		return [2]string{text(o, "data", settings.BackupTo), text(o, "data", "backup-s3-endpoint")}
	}
	for _, s := range p.Steps {
		isSettings := KeyOf(s.Object()) == Key{"ConfigMap", settings.Namespace, settings.Name}
		if isSettings && s.Action == Update && destination(s.After) != destination(s.Before) {
			p.reject("the history does not have the credentials of the former backup destination: run `muster backup setup %s`", destination(s.After)[0])
		}
	}
}
