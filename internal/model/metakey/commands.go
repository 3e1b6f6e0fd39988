package metakey

// The names in the domains muster-compose and muster-restore. The table below describes them.
const (
	ComposeCopy           = "muster-compose/copy"
	ComposeOneOff         = "muster-compose/one-off"
	ComposeWritesDatabase = "muster-compose/writes-database"
	ComposeStartedAt      = "muster-compose/started-at"
	ComposePublisher      = "muster-compose/publisher"
	ComposeServices       = "muster-compose/services"
	ComposeStopped        = "muster-compose/stopped"
	ComposeMount          = "muster-compose/mount"
	ComposeSource         = "muster-compose/source"
	ComposeSourceDigest   = "muster-compose/source-digest"
	ComposeVolumeName     = "muster-compose/volume-name"
	ComposeUnfilled       = "muster-compose/unfilled"
	ComposeFilesOf        = "muster-compose/files-of"
	ComposeUnusedSince    = "muster-compose/unused-since"
	ComposeInput          = "muster-compose/input"
	ComposeFollowedTags   = "muster-compose/followed-tags"
	RestoreCopyOf         = "muster-restore/copy-of"
)

// commandKeys returns the names that Compose and restores write.
func commandKeys() []Key {
	units := []string{"Deployment.apps", "DaemonSet.apps", "Job.batch"}
	return []Key{
		written(Annotation, ComposeCopy, pod, "The service whose volumes the pod mounts for `muster compose cp`"),
		written(Annotation, ComposeOneOff, []string{"Job.batch", "Pod"}, "The service of `muster compose run`"),
		written(Annotation, ComposeWritesDatabase, pod, "The one-off container can write to its service's database files"),
		written(Annotation, ComposeStartedAt, pod, "When a command last requested that finished work runs again"),
		written(Label, ComposePublisher, pod, "The project of a pod that has a published Service"),
		written(Annotation, ComposeServices, units, "The workload's Compose services"),
		written(Annotation, ComposeStopped, units, "A user has stopped the service. A stopped DaemonSet also selects it as a node label"),
		written(Annotation, ComposeMount, claim, "Whether the PVC is a `bind` mount, a writable `file` or an `anonymous` volume"),
		written(Annotation, ComposeSourceDigest, claim, "The digest of the local files that were copied or ignored"),
		written(Annotation, ComposeVolumeName, claim, "The volume's custom `name`, by which other projects in the namespace share the PVC"),
		written(Annotation, ComposeUnfilled, claim, "The first copy into the PVC has not finished"),
		written(Annotation, ComposeSource, secret, "The relative path whose files the Secret has"),
		written(Label, ComposeFilesOf, secret, "The project whose uploaded directory the Secret records"),
		written(Annotation, ComposeUnusedSince, secret, "Since when no workload has used the uploaded directory"),
		written(Value, ComposeInput, secret, "The `type` of a project's pasted files"),
		written(Label, ComposeFollowedTags, []string{"ConfigMap"}, "The ConfigMap records a Git source's checks of image tags"),
		written(Annotation, RestoreCopyOf, claim, "The PVC among whose restore points this copy is listed"),
	}
}
