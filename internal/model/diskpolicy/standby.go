package diskpolicy

// standbyPercent separates the floors of optional standbys from each other, and from those below.
const standbyPercent = 2

// OptionalStandbyFloor returns the free space below which a node gives up the standby copies that nobody has requested.
// threshold is the disk's eviction threshold in bytes. Such a copy causes no warning, and displaces nothing from the trash.
func OptionalStandbyFloor(capacity, threshold int64) int64 {
	return max(WarningFloor(capacity, threshold), SpareFloor(capacity, threshold)) + Share(capacity, standbyPercent)
}

// NewStandbyFloor returns what the first copy of an optional standby leaves free, so that it is not given up immediately.
func NewStandbyFloor(capacity, threshold int64) int64 {
	return OptionalStandbyFloor(capacity, threshold) + Share(capacity, standbyPercent)
}
