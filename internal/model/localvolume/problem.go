package localvolume

import "github.com/musterhq/muster/internal/model/finding"

// ProblemReason classifies the Problem of a Placement. A released value never changes.
type ProblemReason string

// The reasons of problems.
const (
	// ProblemMoveFailed and ProblemPromotionFailed mean that the controller has rejected or abandoned a request, and has
	// removed the request's annotation.
	ProblemMoveFailed      ProblemReason = "MoveFailed"
	ProblemPromotionFailed ProblemReason = "PromotionFailed"
	// ProblemMoveWaiting, ProblemPromotionWaiting and ProblemDeletionWaiting mean that the controller keeps trying.
	ProblemMoveWaiting      ProblemReason = "MoveWaiting"
	ProblemPromotionWaiting ProblemReason = "PromotionWaiting"
	ProblemDeletionWaiting  ProblemReason = "DeletionWaiting"
	// ProblemDrainBlocked means that the volume cannot follow a pod that was evicted from its cordoned node.
	ProblemDrainBlocked ProblemReason = "DrainBlocked"
	// ProblemPrimaryNotReady means that the primary's node is not Ready, and that the standby can be promoted.
	ProblemPrimaryNotReady ProblemReason = "PrimaryNotReady"
	// ProblemNoStandby means that no node can keep the requested standby.
	ProblemNoStandby ProblemReason = "NoStandby"
	// ProblemStandbyUnfit means that the standby's node has failed, or could not run the volume's pods.
	ProblemStandbyUnfit ProblemReason = "StandbyUnfit"
	// ProblemFailoverOff means that the requested automatic failover is off.
	ProblemFailoverOff ProblemReason = "FailoverOff"
)

// RequestFailed reports whether the controller has rejected or abandoned a move or a promotion.
func (r ProblemReason) RequestFailed() bool {
	return r == ProblemMoveFailed || r == ProblemPromotionFailed
}

// Explains reports whether the placement's Problem includes the full explanation of a cause.
func (p Placement) Explains(cause finding.Finding) bool {
	return p.Cause.Code == cause.Code && p.Cause.Subject == cause.Subject
}

// CauseDataLost is the Cause of a problem that explains the lost data of a PersistentVolume.
func CauseDataLost(volume string) finding.Finding {
	return finding.Finding{Code: finding.VolumeDataLost, Subject: finding.Subject{Kind: "PersistentVolume", Name: volume}}
}

// CauseDeletedClaim is the Cause of a problem that explains a deleted PVC which a pod still uses.
func CauseDeletedClaim(claim string) finding.Finding {
	return finding.Finding{Code: finding.DeletedClaimInUse, Subject: finding.Subject{Kind: "PersistentVolumeClaim", Name: claim}}
}

// CauseCopyNotUpdated is the finding of a failed transfer to a standby or to the target of a move. host is the
// receiver's hostname label.
func CauseCopyNotUpdated(host string) finding.Finding {
	return finding.Finding{Code: finding.StandbyStale, Args: finding.Args{Host: host}}
}
