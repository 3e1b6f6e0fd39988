package localvolume

import "fmt"

// ReasonOrphaned is the reason of a Node's event that lists the volume directories that no PersistentVolume of the node has.
const ReasonOrphaned = "OrphanedVolumes"

// AnnotationOrphans holds a node's OrphanList, on its CSIStorageCapacity. Unlike an event, no tenant can write it.
const AnnotationOrphans = "muster.io/orphans"

// OrphanList names the orphaned volumes of a node, for the rules that cannot query nodes.
type OrphanList struct {
	// Dir is the node's volumes directory.
	Dir string `json:"dir"`
	// Handles is limited to MaxOrphans.
	Handles []string `json:"handles"`
}

// MaxOrphans keeps an OrphanList below the size limit of annotations.
const MaxOrphans = 500

// SecondCopyGuide names the procedure for an orphan whose PersistentVolume is on another node.
const SecondCopyGuide = `"Recover a second copy of a volume" in the manual`

// Orphan is a directory in such an event.
type Orphan struct {
	// Dir is the node's volumes directory, or "" if it is unknown. Handle is the name of the volume's directory in it.
	Dir, Handle string
	// Claim is the PVC that used the volume last, as NAMESPACE/NAME, or "".
	Claim string
}

// String returns the orphan's item in the event's list.
func (o Orphan) String() string {
	if o.Claim == "" {
		return o.Handle
	}
	return fmt.Sprintf("%s (PVC %s)", o.Handle, o.Claim)
}

// OrphansHead begins the event's message. The items follow, separated by ", ". Clients of other versions parse the message.
func OrphansHead(count int, dir string) string {
	return fmt.Sprintf("No PersistentVolume refers to %d of the directories in %s. Adopt them with `muster volume adopt`. "+
		"After a restore they may have the newest data, so check before you delete them: ", count, dir)
}
