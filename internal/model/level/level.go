// Package level names the features of each feature level. A feature needs a level if an older server or agent would
// misread its stored data or its messages. The manual's table is generated from Features.
package level

// The range of levels. A member that reports no level has the first.
const (
	First = 1
	// Floor is the lowest level at which a server serves, and the lowest that an agent must support to get new work.
	Floor = 6
	Max   = 7
)

// The features of level 2.
const (
	Encryption = 2
	// Backups have a recovery key, which older versions would write into unencrypted snapshots.
	Backups     = 2
	KeyRotation = 2
	// ClusterNetworking covers non-default cluster CIDRs, dual-stack Services and claims on load balancer IPs.
	ClusterNetworking = 2
	// ClaimMirrors would be leaked by the first release.
	ClaimMirrors = 2
	LocalVolumes = 2
	History      = 2
	APIServices  = 2
	Fairness     = 2
	// GuardedUpgrades let only administrators assign the turns of an upgrade.
	GuardedUpgrades = 2
)

// The features of level 3.
const (
	NodeRevocation   = 3
	DynamicResources = 3
	// Traffic covers checked rollouts, sleep, tunnels, external IPs, WireGuard and DNS-01.
	Traffic = 3
	// Sessions have login codes, which an older server would accept as tokens.
	Sessions       = 3
	HistoryAuthors = 3
	HistoryErasure = 3
	// VolumeBackups have passwords, which older versions would write into unencrypted snapshots.
	VolumeBackups = 3
	Restores      = 3
)

// The features of level 4.
const (
	Compose         = 4
	Alerts          = 4
	DiskFailover    = 4
	HistoryCommands = 4
)

// The features of level 5.
const (
	DockerBehaviour = 5
	Trash           = 5
	IngressHeaders  = 5
	InPlaceRestores = 5
	HostPathBackups = 5
	BackupCauses    = 5
	GitSources      = 5
	AlertIncidents  = 5
	// MoreReceivers covers the later types of receivers, the key include-log and a stored Retry-After.
	MoreReceivers = 5
	// TokenIssuers would be rejected by older servers, which accept only the built-in issuer and audience.
	TokenIssuers = 5
)

// The features of level 6.
const (
	// Applications have records, which an older server would undo and restore like a user's objects.
	Applications = 6
	// Moments cover the sets of trash entries, the restores that keep a volume's identity, and the kept Secrets of deleted data.
	Moments = 6
	// DockerContainers covers the identity of replicas, tmpfs mounts, edited files, and the agent's exec as another user.
	DockerContainers = 6
	// Operations covers the cluster settings, which an older server would ignore, the collection of unused images, invitations,
	// and the incidents that `muster status` shares with alerts.
	Operations = 6
)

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

// Feature is an entry of the manual's table.
type Feature struct {
	Level uint32
	// Text is Markdown. Its links are relative to docs/reference.
	Text string
}

// Releases returns the first release that supports each level.
func Releases() map[uint32]string {
	return map[uint32]string{1: "v0.1.0", 2: "v0.2.0", 3: "v0.3.0", 4: "v0.4.0", 5: "v0.5.0", 6: "v0.6.0", 7: "v0.7.0"}
}

// Features returns what users notice of each level. Each kind's own API fields are in registry.Kind.ValidateLevel.
func Features() []Feature {
	return []Feature{
		{First, "All other features"},
		{Encryption, "Encryption at rest"},
		{Backups, "scheduled backups"},
		{KeyRotation, "key rotation"},
		{ClusterNetworking, "custom CIDRs, dual-stack and the load balancer pool"},
		{LocalVolumes, "local volumes"},
		{APIServices, "APIServices"},
		{Fairness, "API Priority and Fairness"},
		{History, "the change history"},
		{NodeRevocation, "[Node revocation](../how-to/join-tokens.md)"},
		{DynamicResources, "[dynamic resource allocation](../how-to/gpus.md)"},
		{Traffic, "[checked rollouts](../how-to/rollouts.md)"},
		{Traffic, "[sleeping pods](../how-to/sleep.md)"},
		{Sessions, "dashboard sessions"},
		{VolumeBackups, "backups and restores of volumes"},
		{HistoryAuthors, "user names and erasure in the [change history](../how-to/change-history.md)"},
		{Compose, "[Compose projects](compose.md)"},
		{Compose, "[Docker annotations](docker-annotations.md)"},
		{Alerts, "[alerts](../how-to/alerts.md)"},
		{DiskFailover, "[promoting a standby after a disk failure](../how-to/volume-failures.md#recover-from-missing-volume-data) while the node is `Ready`"},
		{HistoryCommands, "[undoing a whole command](history.md#what-one-undo-covers)"},
		{Trash, "[Restoring from the trash](volumes.md#trash), and its retention for a StorageClass or a volume"},
		{InPlaceRestores, "in-place restores"},
		{HostPathBackups, "[backups of host paths](../how-to/volume-backups.md#include-or-exclude-a-host-path), and their protection from a restored copy"},
		{GitSources, "[Git sources](git.md)"},
		{AlertIncidents, "the history of alerts"},
		{MoreReceivers, "the [receivers](alerts.md#receivers) `teams`, `googlechat` and `pagerduty`, and `--include-log`"},
		{TokenIssuers, "custom issuers of service account tokens"},
		{DockerBehaviour, "the record of [finished work](docker-annotations.md#finished-work)"},
		{DockerBehaviour, "Docker's [restarts, devices, published ports and network names](docker-annotations.md)"},
		{IngressHeaders, "[headers and redirects](ingress-annotations.md#headers-and-redirects) of Ingresses"},
		{Applications, "[Revisions of applications](applications.md)"},
		{Moments, "[`muster restore`](../how-to/restore.md), and [kept Secrets](history.md#kept-secrets)"},
		{DockerContainers, "Docker's [hostnames, tmpfs mounts and edited files](compose.md)"},
		{Operations, "[cluster settings](../how-to/configure.md)"},
		{Operations, "the collection of [unused images](images.md)"},
		{Operations, "[invitations](access-control.md#invitations-and-passwords)"},
		{Operations, "[incidents](alerts.md#incidents) in `muster status`"},
		{NetworkSettings, "The settings `overlay` and `trusted-networks`, and [WireGuard as the default](../how-to/encrypt-pod-network.md)"},
		{NamespaceBoundary, "the [limits of a namespace's users](access-control.md#limits-of-a-namespaces-users)"},
		{Revocations, "[revocations that outlast a restore](restores.md#revocations)"},
		{DefaultProtection, "[standbys by default](standbys.md#optional-standbys)"},
		{DefaultProtection, "[backups of host paths by default](backups.md#host-paths)"},
	}
}
