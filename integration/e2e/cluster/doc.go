// Package cluster has tests of a whole cluster on this machine, which need root. They use it as people
// do: with kubectl, curl, kill and a pulled cable.
package cluster
