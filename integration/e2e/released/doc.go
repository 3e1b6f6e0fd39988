// Package released tests this version against Muster's releases: it opens the data that they
// stored, and upgrades clusters that run them. See docs/compatibility.md.
package released
