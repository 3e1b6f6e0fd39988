package image_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime/fake"
)

func TestUnusedBuildsAreRemovedAfterADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old, running = "muster.internal/shop/old:1", "muster.internal/shop/web:1"
		node := fake.New()
		pull(t, node, "a", old, running)
		use(t, node, running, "sleep", "infinity")
		c := image.NewCollector(node, noVolumes, records(t, ""), nil, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = c.Run(ctx) }()
		time.Sleep(23 * time.Hour)
		holds(t, node, "within a day", "a"+old+running)
		time.Sleep(2 * time.Hour)
		holds(t, node, "after a day", "a"+running)
	})
}
