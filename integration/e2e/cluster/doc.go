// Package cluster has the end-to-end tests that share one `muster dev` cluster, and those that
// start servers next to it. The tests use kubectl and curl, kill processes and cut links.
package cluster
