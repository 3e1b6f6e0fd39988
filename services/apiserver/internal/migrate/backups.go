package migrate

import (
	"context"
	"regexp"
	"strings"
)

// recordBackupDamage adds the field damage to the records of volume backups. Below feature level 5, only the beginning
// of the error says that the last snapshot may be damaged.
func recordBackupDamage(ctx context.Context, c Cluster) error {
	const prefix = "the repository is damaged"
	file := regexp.MustCompile(`(data/[0-9a-f]{2}|index)/[0-9a-f]{64}`)
	return c.rewrite(ctx, "_volumebackups", "", prefix, inJSON(func(record fields) bool {
		text := record.text("error")
		if record.has("damage") || !strings.HasPrefix(text, prefix) {
			return false
		}
		message, _, _ := strings.Cut(text, "; ") // The failure of a later backup may follow.
		damage := fields{}
		damage.set("message", message)
		if name := file.FindString(message); name != "" {
			damage.set("file", name)
		}
		record.set("damage", damage)
		return true
	}))
}

// markUnverifiedBackups adds the field unverified to the records of destinations. Below feature level 5, only the
// beginning of the error says that the last backup is complete, and that its verification has failed.
func markUnverifiedBackups(ctx context.Context, c Cluster) error {
	const prefix = "verify stored data"
	return c.rewrite(ctx, "_backups", "places", prefix, inJSON(func(record fields) bool {
		// A write would cancel a backup that another server is taking, and that backup replaces the error anyway.
		if record.has("open") || record.has("unverified") || !strings.HasPrefix(record.text("volumeError"), prefix) {
			return false
		}
		record.set("unverified", true)
		return true
	}))
}
