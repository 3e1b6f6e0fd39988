package finding

// Code names a cause. Users see it as the cause of a problem or an alert, so a released Code never changes.
// docs/reference/problems.md lists all codes.
type Code string

// The causes of failing pods.
const (
	CrashLoop  Code = "CrashLoop"
	Evicted    Code = "Evicted"
	HookFailed Code = "HookFailed"
	// ImagePull has a Container, and one of the faults of images or none. Without a fault, it has a Detail.
	ImagePull Code = "ImagePull"
	InitStuck Code = "InitStuck"
	// InvalidConfig has a Container and a Detail, and may have the fault RunsAsRoot.
	InvalidConfig Code = "InvalidConfig"
	// MissingConfigMap, MissingSecret and MissingPVC have the missing object as their Subject.
	MissingConfigMap Code = "MissingConfigMap"
	MissingSecret    Code = "MissingSecret"
	MissingPVC       Code = "MissingPVC"
	// MissingDevice has a Container, and the device's path on the node as its Key.
	MissingDevice Code = "MissingDevice"
	// MissingKey has a Key, and a ConfigMap or Secret as its Subject. Like MissingConfigMap and MissingSecret, it has a
	// Container unless it concerns a volume.
	MissingKey  Code = "MissingKey"
	MountFailed Code = "MountFailed"
	NotReady    Code = "NotReady"
	OutOfMemory Code = "OutOfMemory"
	PodFailed   Code = "PodFailed"
	// ProbeFailed has a Container, a Probe, and one of the faults of probes or a Detail.
	ProbeFailed Code = "ProbeFailed"
	// SandboxFailed may have the fault PodNetwork.
	SandboxFailed Code = "SandboxFailed"
	SlowStart     Code = "SlowStart"
	// Unschedulable is one reason for which the scheduler has rejected a number of Nodes: one of the faults of
	// scheduling, or a Detail. The Detail is a predicate in Kubernetes' words, such as "node(s) had no matching device".
	Unschedulable Code = "Unschedulable"
)

// The causes of failing workloads.
const (
	// CannotScale has a Detail, and may have the fault MissingRequest.
	CannotScale       Code = "CannotScale"
	CronJobNotRunning Code = "CronJobNotRunning"
	JobFailed         Code = "JobFailed"
	JobFailing        Code = "JobFailing"
	// MissingServiceAccount has the missing object as its Subject.
	MissingServiceAccount Code = "MissingServiceAccount"
	// PodsRejected has a Detail, and one of the faults of admission or none.
	PodsRejected Code = "PodsRejected"
	// QuotaExceeded has a Usage, and a ResourceQuota as its Subject.
	QuotaExceeded     Code = "QuotaExceeded"
	RolloutHalted     Code = "RolloutHalted"
	RolloutRolledBack Code = "RolloutRolledBack"
	RolloutStalled    Code = "RolloutStalled"
	// RolloutBlocked has a StatefulSet's pod as its Subject, which lacks a volume of volumeClaimTemplates.
	RolloutBlocked Code = "RolloutBlocked"
	// JobStuck means that a sidecar keeps the pod of a Job running after its work has ended.
	JobStuck Code = "JobStuck"
	// Stopped is a workload with a published port whose pod has completed, and is not replaced.
	Stopped Code = "Stopped"
	// Unavailable is a workload that had no ready pod for too long.
	Unavailable      Code = "Unavailable"
	StuckTerminating Code = "StuckTerminating"
)

// The causes of failing Services and routes.
const (
	APIServiceUnavailable Code = "APIServiceUnavailable"
	CertificateExpiring   Code = "CertificateExpiring"
	// CertificateFailed may have a Secret as its Subject.
	CertificateFailed   Code = "CertificateFailed"
	CertificateInvalid  Code = "CertificateInvalid"
	LoadBalancerPending Code = "LoadBalancerPending"
	MissingService      Code = "MissingService"
	// NetworkPolicyDenies has a Connection and a Detail.
	NetworkPolicyDenies Code = "NetworkPolicyDenies"
	NoMatchingPods      Code = "NoMatchingPods"
	NotListening        Code = "NotListening"
	RouteErrors         Code = "RouteErrors"
	RoutePending        Code = "RoutePending"
	// RouteRejected has the Severity Failing if requests do not reach a backend.
	RouteRejected Code = "RouteRejected"
	WrongPort     Code = "WrongPort"
)

// The causes of failing or endangered volumes.
const (
	DeletedClaimInUse  Code = "DeletedClaimInUse"
	DeletedVolumeInUse Code = "DeletedVolumeInUse"
	// HostPathLost has the path as its Key.
	HostPathLost           Code = "HostPathLost"
	ImageVolumeHidesVolume Code = "ImageVolumeHidesVolume"
	// MissingStorageClass has the missing object as its Subject.
	MissingStorageClass   Code = "MissingStorageClass"
	RestoreFailed         Code = "RestoreFailed"
	RestoreWaiting        Code = "RestoreWaiting"
	StandbyMissing        Code = "StandbyMissing"
	StandbyStale          Code = "StandbyStale"
	VolumeAwaitsPromotion Code = "VolumeAwaitsPromotion"
	VolumeDataLost        Code = "VolumeDataLost"
	VolumeFull            Code = "VolumeFull"
	VolumeHasSecondCopy   Code = "VolumeHasSecondCopy"
	VolumeLost            Code = "VolumeLost"
	VolumePending         Code = "VolumePending"
)

// The causes of notices, which show missing protection, and are not problems.
const (
	NoCurrentStandby      Code = "NoCurrentStandby"
	NoHourlyBackup        Code = "NoHourlyBackup"
	OrphanedData          Code = "OrphanedData"
	RecoveryKeyNotFetched Code = "RecoveryKeyNotFetched"
	SettingIgnored        Code = "SettingIgnored"
	TwoWriters            Code = "TwoWriters"
)

// NoticeLabel is the label of a silence that dismisses a notice. Its value is the notice's ID.
const NoticeLabel = "notice"

// Drift is the cause of an application whose objects differ from its record.
const Drift Code = "Drift"

// The causes of failing Git sources.
const (
	GitDeployFailed Code = "GitDeployFailed"
	GitPruneHeld    Code = "GitPruneHeld"
	GitRunnerStale  Code = "GitRunnerStale"
	GitUnreachable  Code = "GitUnreachable"
)

// The causes of failing nodes and servers.
const (
	AgentFailed           Code = "AgentFailed"
	BackupFailing         Code = "BackupFailing"
	DiskFailed            Code = "DiskFailed"
	DiskLow               Code = "DiskLow"
	HostProblem           Code = "HostProblem"
	IngressProxyOutdated  Code = "IngressProxyOutdated"
	ManifestFailed        Code = "ManifestFailed"
	ManifestsDiffer       Code = "ManifestsDiffer"
	SettingFailed         Code = "SettingFailed"
	SettingsDiffer        Code = "SettingsDiffer"
	NodeNameCollision     Code = "NodeNameCollision"
	NodeNotReady          Code = "NodeNotReady"
	NodeOutdated          Code = "NodeOutdated"
	NodePressure          Code = "NodePressure"
	PodNetworkBroken      Code = "PodNetworkBroken"
	PodNetworkProblem     Code = "PodNetworkProblem"
	PodNetworkUnencrypted Code = "PodNetworkUnencrypted"
	QuorumLost            Code = "QuorumLost"
	ServerDiskFull        Code = "ServerDiskFull"
	ServerUnreachable     Code = "ServerUnreachable"
	UpgradePaused         Code = "UpgradePaused"
)
