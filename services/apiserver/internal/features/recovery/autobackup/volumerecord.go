package autobackup

import (
	"errors"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// volumeRecord is the stored backup.Volume, with the fields that only backups need.
type volumeRecord struct {
	backup.Volume

	// Damage is set while the last snapshot may be damaged.
	Damage *damage `json:"damage,omitempty"`
}

// damage describes missing or altered files of a repository.
type damage struct {
	Message string `json:"message"`
	// File is the damaged pack or index file, if one is known.
	File string `json:"file,omitempty"`
}

// damageOf describes an error for which isDamage is true.
func damageOf(cause error) *damage {
	if known, ok := errors.AsType[*restic.DamageError](cause); ok {
		return &damage{Message: oneLine(known), File: known.File}
	}
	found := &damage{Message: restic.ErrDamaged.Error() + ": " + oneLine(cause)}
	if missing, ok := errors.AsType[*restic.LoadError](cause); ok {
		found.File = missing.File
	}
	return found
}

func (v *volumeRecord) setDamage(cause error) {
	v.Damage = damageOf(cause)
	v.Error = v.Damage.Message
}

func (v *volumeRecord) clearError() {
	v.Damage = nil
	v.Error = ""
}

// setFailure records why a backup has failed. The damage of the last snapshot stays until a backup succeeds.
func (v *volumeRecord) setFailure(failure error) {
	v.Error = oneLine(failure)
	if v.Damage != nil && v.Error != v.Damage.Message {
		v.Error = oneLine(errors.New(v.Damage.Message + "; " + v.Error))
	}
}
