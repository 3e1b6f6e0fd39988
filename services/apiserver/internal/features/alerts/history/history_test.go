package history_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/history"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// fire records alerts that fire and resolve.
func fire(log history.Log, namespace string, count int, cause string) {
	set := alert.Set{}
	for i := range count {
		id := fmt.Sprint(namespace, i)
		set[id] = alert.Alert{ID: id, Source: alert.Problems, Fired: start, Namespace: namespace, Cause: cause}
	}
	log.Update(history.Input{Alerts: set, Now: start})
	log.Update(history.Input{Now: start.Add(time.Duration(len(log)) * time.Second)})
}

func TestTheHistoryIsBoundedAndFair(t *testing.T) {
	log := history.Log{}
	fire(log, "quiet", 1, "")
	fire(log, "noisy", 1200, "")
	if len(log) != 1000 || log[history.Key("quiet0", start)] == nil {
		t.Errorf("%d records remain, or the quiet namespace has lost its record", len(log))
	}
	log.Update(history.Input{Now: start.Add(history.MaxAge + time.Hour)})
	if len(log) > 0 {
		t.Errorf("%d records have not expired", len(log))
	}
	fire(log, "large", 1000, strings.Repeat("<", 1000))
	bytes := 0
	for _, r := range log {
		encoded, _ := json.Marshal(r)
		bytes += len(encoded)
	}
	if bytes > 2<<20 || bytes < 1<<20 {
		t.Errorf("the records have %d bytes", bytes)
	}
}

func TestARecordEndsWhenItsAlertHasCleared(t *testing.T) {
	firing := alert.Alert{ID: "a", Source: alert.Problems, Fired: start}
	cleared := firing
	cleared.Cleared = start.Add(time.Minute)
	ended := cleared
	ended.Ended = start.Add(time.Hour)
	for name, sets := range map[string][]alert.Set{
		"the alert is pruned":        {{"a": firing}, {"a": cleared}, {}},
		"another leader resolves it": {{"a": firing}, {"a-ended": ended}},
	} {
		log := history.Log{}
		for _, set := range sets {
			log.Update(history.Input{Alerts: set, Now: ended.Ended})
		}
		if got := log[history.Key("a", start)].Ended; !got.Equal(cleared.Cleared) {
			t.Errorf("%s: the record ends at %s", name, got)
		}
	}
}

func TestARecordHasTheDeliveriesFromBeforeAnUpgrade(t *testing.T) {
	notices := map[string]alert.Notice{"1": {At: start.Add(time.Minute)}, "2": {}}
	log := history.Log{}
	log.Update(history.Input{
		Alerts:    alert.Set{"a": {ID: "a", Source: alert.Problems, Fired: start, Notices: notices}},
		Receivers: map[string]string{"1": "told", "2": "down"},
		Now:       start.Add(time.Hour),
	})
	if got := log[history.Key("a", start)].Deliveries; len(got) != 1 || got[0].Receiver != "told" {
		t.Errorf("got %v", got)
	}
}
