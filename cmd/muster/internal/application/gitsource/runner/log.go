package runner

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// logChanges logs the differences between two statuses, so an idle source and a repeated error log nothing.
func logChanges(logger *slog.Logger, name string, before, after gitstatus.Status) {
	if before.Commit != after.Commit {
		logger.Info("current commit", "name", name, "commit", gitstatus.ShortCommit(after.Commit.ID), "subject", after.Commit.Subject,
			"targets", len(after.Targets))
	}
	if before.Suspended != after.Suspended {
		logger.Info("suspension changed", "name", name, "suspended", after.Suspended)
	}
	if isNew(before.Failure, after.Failure) {
		logger.Error("source failed", "name", name, "cause", after.Failure.Cause, "error", after.Failure.Message)
	}
	if before.Failure != nil && after.Failure == nil {
		logger.Info("source recovered", "name", name)
	}
	for _, path := range slices.Sorted(maps.Keys(after.Targets)) {
		logTarget(logger, path, before.Targets[path], after.Targets[path])
	}
}

func logTarget(logger *slog.Logger, path string, before, after gitstatus.Target) {
	commit := gitstatus.ShortCommit(after.Commit)
	if isNew(before.Failure, after.Failure) {
		logger.Error("target failed", "path", path, "commit", commit, "cause", after.Failure.Cause, "error", after.Failure.Message)
	} else if before.State != after.State && after.State != gitstatus.Pending {
		logger.Info("target state", "path", path, "commit", commit, "state", after.State)
	}
	for _, warning := range after.Warnings {
		if !slices.Contains(before.Warnings, warning) {
			logger.Warn("target has a warning", "path", path, "warning", warning)
		}
	}
	if after.HeldCount > before.HeldCount {
		logger.Warn("objects were not pruned: confirm with `muster git prune`", "path", path, "objects", after.HeldCount)
	}
}

func isNew(before, after *gitstatus.Failure) bool {
	return after != nil && (before == nil || before.Message != after.Message)
}
