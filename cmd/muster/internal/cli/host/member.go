package host

import (
	"context"
	"log/slog"
	"os"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/notify"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/vitals"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/upgrader"
)

// runMember runs a server, an agent or both. run calls ready once it is serving.
func runMember(ctx context.Context, logger *slog.Logger, run func(ctx context.Context, ready func()) error) error {
	member := func(ctx context.Context) error {
		return vitals.During(ctx, logger, func(ctx context.Context) error { return notify.During(ctx, logger, run) })
	}
	if os.Getenv("NOTIFY_SOCKET") == "" { // The upgrader only manages systemd services.
		return member(ctx)
	}
	return upgrader.WatchDuring(ctx, layout.Layout{Root: "/"}, logger, member)
}
