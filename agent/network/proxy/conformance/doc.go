// Package conformance is the test suite that every proxy.Applier must pass. It uses real network namespaces
// and connections.
package conformance
