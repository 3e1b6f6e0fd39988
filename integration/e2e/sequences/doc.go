// Package sequences runs random sequences of an administrator's steps against a cluster of real processes, and
// checks two invariants after each step:
//
//  1. The last good copy of a write is never deleted, not even with its PVC or namespace.
//  2. A command that reports success leaves the data that it named.
//
// Each sequence has a namespace with a StatefulSet and one PVC, with or without a standby and the reclaim policy
// Retain. Each write creates a file. The sequences of a cluster run side by side, and pause together for a backup or
// for the failure of a node.
//
// A good copy is one that the manual explains how to recover: a volume's directory on a node, a standby's copy, data
// that was set aside, or a backup that Muster reported as protecting the volume. The test reads the nodes' disks, and
// checks backups by restoring them. Captures and unfinished transfers are not good copies.
//
// The trash expires, so it is a good copy only of a volume that the user has deleted, which means that all
// of these are true:
//
//   - The user has not chosen the reclaim policy Retain, in the StorageClass or on the PersistentVolume.
//   - The user has deleted the PVC or its namespace. Deleting only the PersistentVolume does not count.
//   - No pod used the PVC then, or the user has since removed that pod with kubectl.
//   - The primary still had the data. Otherwise the user may not know that the standby has the only copy.
//
// No muster command counts as a deletion, not even with --yes, and no step purges the trash. The writes that only a lost
// disk had are no longer expected.
//
// A backup names the volumes that it lists as protected. A move or a promotion names a node and the volume's data, and a
// restore names the data with the time that it prints. The next pod must find that data. Commands may fail, but even then
// they never give a pod an empty volume in place of one that had data. A standby with the only copy must be promotable.
//
// A seed determines the steps, as long as the cluster responds in the same way. To run more sequences:
//
//	MUSTER_TEST_SEED=random go test -tags e2e,long -run TestManySequences ./integration/e2e/sequences -timeout 0 -args -sequences 160
package sequences
