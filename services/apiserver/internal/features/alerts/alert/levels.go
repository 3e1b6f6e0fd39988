package alert

import (
	"maps"
	"slices"
	"time"
)

// Level5 returns the alert without the data that needs feature level 6.
func (a Alert) Level5() Alert {
	a.Onset = time.Time{}
	a.Subject = Subject{}
	a.Incident.Effects = nil
	a.Incident.Into = ""
	a.Incident.Victims = slices.Clone(a.Incident.Victims)
	for i := range a.Incident.Victims {
		v := &a.Incident.Victims[i]
		a.Incident.Window = max(a.Incident.Window, v.Calm)
		v.Calm = 0
		v.Failed = time.Time{}
	}
	return a
}

// Level4 returns the alert without the data that needs feature level 5.
func (a Alert) Level4() Alert {
	a.Incident = Incident{}
	a.Notices = maps.Clone(a.Notices)
	for receiver, n := range a.Notices {
		a.Notices[receiver] = Notice{At: n.At, Severity: n.Severity}
	}
	return a.Level5()
}

// restored completes an incident that was stored at a lower feature level. At level 4, only its labels name a victim.
func (a Alert) restored(now time.Time) Alert {
	subject := Workload{Kind: a.Labels["kind"], Namespace: a.Labels["namespace"], Name: a.Labels["name"]}
	isWorkload := slices.Contains([]string{"Deployment", "StatefulSet", "DaemonSet", "CronJob", "Job", "Pod"}, subject.Kind)
	if len(a.Incident.Problems)+len(a.Incident.Victims) == 0 && isWorkload && subject.Namespace != "" {
		a.Incident.Victims = []Victim{{Workload: subject, Since: a.Since}}
	}
	if a.Incident.Window == 0 {
		return a
	}
	a.Incident.Victims = slices.Clone(a.Incident.Victims)
	for i := range a.Incident.Victims {
		a.Incident.Victims[i].Calm = a.Incident.Window
		a.Incident.Victims[i].Failed = now
	}
	a.Incident.Window = 0
	return a
}
