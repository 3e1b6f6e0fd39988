package migrate

import (
	"context"
	"slices"
	"time"
)

// completeIncidents converts the open alerts about problems that were stored at feature level 4 or 5. Without their
// victims, such alerts would resolve before their workloads have recovered.
func completeIncidents(ctx context.Context, c Cluster) error {
	now := time.Now().UTC()
	return c.rewrite(ctx, "_alerts", "alerts", `"problems"`, inJSON(func(alert fields) bool {
		if alert.text("source") != "problems" || alert.has("ended") {
			return false
		}
		incident := fieldOf[fields](alert, "incident")
		if incident == nil {
			incident = fields{}
		}
		changed := addLabelledVictim(alert, incident) || spreadWindow(incident, now)
		alert.set("incident", incident)
		return changed
	}))
}

// addLabelledVictim converts an alert of level 4, which names its victim only in its labels.
func addLabelledVictim(alert, incident fields) bool {
	labels := fieldOf[map[string]string](alert, "labels")
	isWorkload := slices.Contains([]string{"Deployment", "StatefulSet", "DaemonSet", "CronJob", "Job", "Pod"}, labels["kind"])
	if incident.has("problems") || incident.has("victims") || !isWorkload || labels["namespace"] == "" {
		return false
	}
	victim := map[string]any{"kind": labels["kind"], "namespace": labels["namespace"], "name": labels["name"], "since": alert["since"]}
	incident.set("victims", []any{victim})
	return true
}

// spreadWindow converts an incident of level 5, which has one period that all victims must work without a failure.
// Their last failures are unknown, so the period begins now.
func spreadWindow(incident fields, now time.Time) bool {
	window := fieldOf[time.Duration](incident, "window")
	if window == 0 {
		return false
	}
	delete(incident, "window")
	victims := slices.DeleteFunc(fieldOf[[]fields](incident, "victims"), func(victim fields) bool { return victim == nil })
	for _, victim := range victims {
		victim.set("calm", window)
		victim.set("failed", now)
	}
	incident.set("victims", victims)
	return true
}
