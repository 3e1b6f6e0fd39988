// Package level names the feature levels, and the features that need the highest. A feature needs a level if a server or
// agent of the previous release would misread its stored data or its messages.
package level

// The range of levels.
const (
	// First is the level of an empty state, and of a member that reports none.
	First = 1
	// Encryption is the level from which a member encrypts its log and its snapshots.
	Encryption = 2
	// Floor is the lowest level at which a server serves, and the lowest that an agent must support to get new work.
	Floor = 6
	// Max is the highest level that this version supports.
	Max = 7
)

// FloorRelease is the first release that supports Floor.
const FloorRelease = "v0.6.0"

// The features of level 7.
const (
	// NetworkSettings are the overlay and the trusted networks, which an older server would reject and an older agent would ignore.
	NetworkSettings = 7
	// NamespaceBoundary keeps a namespace's users from nodes, and from other namespaces' backends and images. The cluster
	// records what is in use before it reaches this level.
	NamespaceBoundary = 7
	// Revocations are recorded at the backup destination, which an older server would not keep current.
	Revocations = 7
	// DefaultProtection covers optional standbys, thin and unpaused backups, the host paths that backups include automatically, and
	// the records of missing and incomplete backups, of failed revisions' captures and of backups before updates.
	DefaultProtection = 7
)
