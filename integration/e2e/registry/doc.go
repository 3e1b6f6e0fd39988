// Package registry tests the collection of unused images on real clusters.
package registry
