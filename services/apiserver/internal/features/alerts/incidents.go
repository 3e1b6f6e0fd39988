package alerts

import (
	"cmp"
	"maps"
	"slices"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// recollection has the incidents of the leader's ledger or, if leading is nil, of a version of the stored ledger.
type recollection struct {
	leading   *ledger
	version   uint64
	incidents diagnosis.Incidents
}

// Incidents returns the open incidents. It checks no permissions, and does not block.
func (s *Service) Incidents(view state.View) diagnosis.Incidents {
	current := &recollection{leading: s.leading.Load(), version: versionOf(view)}
	last := s.recalled.Load()
	if last != nil && last.leading == current.leading && last.version == current.version {
		return last.incidents
	}
	if current.leading != nil {
		current.incidents = incidentsIn(current.leading.alerts)
	} else {
		current.incidents = incidentsIn(readSpace[alert.Alert](view, alertsSpace))
	}
	s.recalled.Store(current)
	return current.incidents
}

func incidentsIn(alerts alert.Set) (all diagnosis.Incidents) {
	byProblem := map[string]*diagnosis.Incident{}
	byEffect := map[string]*diagnosis.Incident{}
	for _, a := range slices.SortedFunc(maps.Values(alerts), alert.Compare) {
		if a.Source != alert.Problems || !a.Ended.IsZero() || a.Merged() {
			continue
		}
		incident := incidentOf(a)
		all.Open = append(all.Open, incident)
		for _, id := range a.ProblemIDs() {
			byProblem[id] = cmp.Or(byProblem[id], incident)
		}
		for _, id := range a.Incident.Effects {
			byEffect[id] = cmp.Or(byEffect[id], incident)
		}
	}
	all.Of = func(problem string) *diagnosis.Incident {
		id := alert.ID(alert.Problems, problem)
		return cmp.Or(byProblem[id], byEffect[id])
	}
	return all
}

func incidentOf(a alert.Alert) *diagnosis.Incident {
	incident := &diagnosis.Incident{
		ID:          a.ID,
		Began:       a.Began(),
		Firing:      a.Firing(),
		Critical:    a.Severity == alert.Critical,
		HasProblem:  a.HasProblem(),
		Namespace:   a.Namespace,
		Namespaces:  a.Namespaces,
		Subject:     &viewv1.Reference{Resource: a.Subject.Resource, Kind: a.Subject.Kind, Namespace: a.Subject.Namespace, Name: a.Subject.Name},
		Cause:       a.CurrentCause(),
		Title:       a.Title,
		Explanation: a.Cause,
		Next:        a.Next,
	}
	for _, v := range a.Incident.Victims {
		if v.Name != "" && !v.Released {
			victim := diagnosis.IncidentVictim{Victim: diagnosis.Victim(v.Workload), Since: a.StartOf(v), Recovered: !v.Recovered.IsZero()}
			incident.Victims = append(incident.Victims, victim)
		}
	}
	return incident
}
