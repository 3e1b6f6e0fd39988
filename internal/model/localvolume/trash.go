package localvolume

import "strconv"

// AnnotationTrashDays (trashDays) is how many days the volume's node keeps deleted or overwritten data. 0 deletes the
// data immediately.
const AnnotationTrashDays = "muster.io/trash-days"

// The default and the longest retention of the trash.
const (
	DefaultTrashDays = 7
	MaxTrashDays     = 365
)

// TrashDays returns the retention for a volume with these annotations. nodeDays is its node's default. A node with a
// retention of 0 keeps nothing, so that an administrator can rule out that data stays.
func TrashDays(annotations map[string]string, nodeDays int) int {
	days, valid := parseTrashDays(annotations[AnnotationTrashDays])
	if !valid || nodeDays == 0 {
		return nodeDays
	}
	return days
}

func parseTrashDays(value string) (days int, valid bool) {
	days, err := strconv.Atoi(value)
	return days, err == nil && days >= 0 && days <= MaxTrashDays
}
