package gitstatus

// Summary is the state of a whole source.
type Summary string

// The states of a source.
const (
	SourceSuspended  Summary = "Suspended"
	SourceNotRunning Summary = "NotRunning"
	SourceFailed     Summary = "Failed"
	SourceSyncing    Summary = "Syncing"
	SourceDeployed   Summary = "Deployed"
	// SourceDrifted replaces SourceDeployed for a reader that finds the cluster to differ from a target.
	SourceDrifted Summary = "Drifted"
)

// Circumstances are the facts about a source that its runner does not report.
type Circumstances struct {
	// Suspended and Request are what the user has last requested.
	Suspended bool
	Request   int64
	// RunnerDown is true if the runner is absent or failing.
	RunnerDown bool
}

// Summarize returns the state of the source.
func (s Status) Summarize(c Circumstances) Summary {
	failed := s.Failure != nil
	busy := s.Commit.ID == "" || s.Finished < c.Request || s.Reading != nil
	for _, t := range s.Targets {
		failed = failed || t.HasFailed()
		busy = busy || t.State.Busy()
	}
	switch {
	case c.Suspended:
		return SourceSuspended
	case c.RunnerDown:
		return SourceNotRunning
	case failed:
		return SourceFailed
	case busy:
		return SourceSyncing
	}
	return SourceDeployed
}

// HasFailed is also true for a state that this version does not know.
func (t Target) HasFailed() bool {
	return t.Failure != nil || !(t.State.Busy() || t.State == Deployed || t.State == Vanished)
}
