package cluster

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/tick"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

const (
	// maintenanceInterval is how often the leader runs maintenance.
	maintenanceInterval = 5 * time.Second
	// maintenanceTimeout limits one run.
	maintenanceTimeout = 10 * time.Second
)

// maintain makes the leader remove dead servers that have been replaced, delete the records of former
// members, raise the feature level when that is due, and record whether the pod network is encrypted.
func (s *Service) maintain(ctx context.Context) error {
	for tick.Wait(ctx, maintenanceInterval) {
		if !s.config.Replica.IsLeader() {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, maintenanceTimeout)
		s.removeReplaced(bounded)
		s.pruneServerRecords(bounded)
		s.raiseLevel(bounded)
		s.recordEncryption(bounded)
		cancel()
	}
	return nil
}

func (s *Service) removeReplaced(ctx context.Context) {
	after := settings.Or(s.config.Settings.Get().RemoveDeadAfter, s.config.RemoveDeadAfter)
	dead, ok := replaced(s.config.Members(), s.config.Replica.Silent(), after)
	if !ok {
		return
	}
	if err := s.removeServer(ctx, dead); err != nil {
		s.logger.Warn("removing a dead server failed", "server", dead, "error", err)
		return
	}
	s.logger.Warn("a dead server was removed because another server has replaced it; if it returns, it must rejoin",
		"server", dead, "timeout", after)
}

// replaced returns a dead voter to remove: the one that has been silent longest, if for long enough, while
// the number of voters is even.
//
// Removing one of an odd number would gain no fault tolerance, and leave one server fewer that could return.
// With an even number, as after a replacement has joined, it lowers the quorum by one. The responsive voters
// must be a quorum afterwards; having a leader proves that they are one now.
func replaced(members []RaftMember, silent map[string]time.Duration, after time.Duration) (id string, ok bool) {
	voters, alive := 0, 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		silence, dead := silent[m.ID]
		switch {
		case !dead:
			alive++
		case silence >= after && (id == "" || silence > silent[id]):
			id = m.ID
		}
	}
	return id, id != "" && after > 0 && voters%2 == 0 && 2*alive > voters-1
}

// pruneServerRecords deletes the records of servers that are no longer members, as after a recovery.
func (s *Service) pruneServerRecords(ctx context.Context) {
	known := map[string]bool{s.config.Name: true}
	for _, m := range s.config.Members() {
		known[m.ID] = true
	}
	var operations []*storev1.Operation
	for entry := range s.config.Replica.Store().View().List(serversTable, "") {
		if !known[entry.Key.Name] {
			operations = append(operations, &storev1.Operation{
				Key: &storev1.Key{Resource: serversTable, Name: entry.Key.Name}, Action: storev1.Action_ACTION_DELETE,
			})
		}
	}
	if len(operations) == 0 {
		return
	}
	if _, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: operations}); err != nil {
		s.logger.Warn("deleting the records of former servers failed", "server", s.config.Name, "error", err)
	}
}
