package registry

// AllocationSource is what Allocate needs to choose values.
type AllocationSource struct {
	// Taken reports whether another object holds a claim.
	Taken func(Claim) bool
	// Pick returns a random number in [0, n).
	Pick func(n int) int
	// RelatedObjects gives access to the objects that define the available values, such as ServiceCIDRs.
	RelatedObjects RelatedObjects
}
