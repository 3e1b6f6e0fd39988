package diskpolicy

// RegistryFloor returns where the built-in registry rejects layers. threshold is the disk's eviction threshold in bytes,
// or 0 if no node uses the disk. The margin is left to the node, which has to pull what was pushed.
func RegistryFloor(capacity, threshold int64) int64 {
	return threshold + min(capacity/100*marginPercent, 1<<30)
}
