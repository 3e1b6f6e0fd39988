// Package observability tests the metrics history, autoscaling, the log archive and the change
// history on real clusters.
package observability
