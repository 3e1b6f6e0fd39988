package backupclient

import (
	"context"
	"fmt"
	"slices"
	"time"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// Entry describes one backup file.
type Entry struct {
	// File is a path on Server, or an S3 URL.
	File   string    `json:"file"`
	Server string    `json:"server"`
	Taken  time.Time `json:"taken"`
	Size   int64     `json:"size"`
	// Trial is the result of the test restore: "worked", "failed" or "-".
	Trial      string `json:"trialRestore"`
	TrialError string `json:"trialError,omitempty"`
	// Volumes is how many volumes the backup includes, and VolumesSize the size of their files. Only the servers
	// report them.
	Volumes     uint32 `json:"volumes,omitempty"`
	VolumesSize int64  `json:"volumesSize,omitempty"`
	// VolumesFailed is how many volumes have only their earlier data in the backup, or none.
	VolumesFailed uint32 `json:"volumesFailed,omitempty"`
}

// TestRestoreResult returns the value of Entry.Trial for a file.
func TestRestoreResult(f *backupv1.File) string {
	switch {
	case f.GetTried() == nil:
		return "-"
	case f.GetTrialError() != "":
		return "failed"
	}
	return "worked"
}

// FromStatus returns the backups that the servers report.
func FromStatus(s *backupv1.GetStatusResponse) ([]Entry, error) {
	if s.GetInactive() != "" {
		return nil, fmt.Errorf("list backups: %s", s.GetInactive())
	}
	listed := []Entry{}
	for _, p := range s.GetPlaces() {
		for _, file := range p.GetFiles() {
			name, _ := backup.ParseName(file.GetName())
			listed = append(listed, Entry{
				File: p.GetLocation() + "/" + file.GetName(), Server: name.Server, Taken: file.GetTaken().AsTime(), Size: file.GetSize(),
				Trial: TestRestoreResult(file), TrialError: file.GetTrialError(), Volumes: file.GetVolumes(), VolumesSize: file.GetVolumesSize(),
				VolumesFailed: file.GetVolumesFailed(),
			})
		}
	}
	return listed, nil
}

// List returns the backups in a directory or a bucket, newest first.
func List(ctx context.Context, place storage.Storage) ([]Entry, error) {
	files, err := place.List(ctx, backup.IsClusterBackup)
	if err != nil {
		return nil, fmt.Errorf("list backups in %s: %w", place.Location(), err)
	}
	listed := []Entry{}
	for _, file := range files {
		name, _ := backup.ParseName(file.Name)
		listed = append(listed, Entry{File: place.Location() + "/" + file.Name, Server: name.Server, Taken: name.Time, Size: file.Size, Trial: "-"})
	}
	slices.SortStableFunc(listed, func(a, b Entry) int { return b.Taken.Compare(a.Taken) })
	return listed, nil
}
