package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// A server whose clock was wrong when it announced its level holds the others up no longer
// than any other one, once the clock is right.
func TestLevelRisesAfterAWrongClock(t *testing.T) { expectLevelAfterAnHour(t, time.Hour, nil) }

func TestSettingOverridesRaiseLevelAfter(t *testing.T) {
	live := settings.NewLive()
	live.Set(settings.Overrides{RaiseLevelAfter: new(time.Hour)})
	expectLevelAfterAnHour(t, time.Minute, live)
}

func expectLevelAfterAnHour(t *testing.T, flag time.Duration, live *settings.Live) {
	t.Helper()
	randtest.Bubble(t, func(t *testing.T) {
		ca, err := pki.NewCA("test")
		if err != nil {
			t.Fatal(err)
		}
		r := &oneMember{store: state.New(), voters: map[string]string{}}
		if _, err := r.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{{
			Key: &storev1.Key{Resource: "_servers", Name: "s1"}, Action: storev1.Action_ACTION_PUT,
			Value: fmt.Appendf(nil, `{"level":%d,"levelSince":"2999-01-01T00:00:00Z"}`, state.LevelMax),
		}}}); err != nil {
			t.Fatal(err)
		}
		service, err := cluster.New(cluster.Config{
			Name: "s1", ClusterID: "cluster-1", Authority: ca, Replica: r, Members: r.members,
			RaiseLevelAfter: flag, Settings: live, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- service.Run(ctx) }()
		time.Sleep(59 * time.Minute)
		if level := r.store.View().Level(); level != 1 {
			t.Errorf("level %d too early", level)
		}
		time.Sleep(2 * time.Minute)
		if level := r.store.View().Level(); level != state.LevelMax {
			t.Errorf("after an hour the cluster is at level %d", level)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
