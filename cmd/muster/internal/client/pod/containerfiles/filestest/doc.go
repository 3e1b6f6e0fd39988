// Package filestest lets a local directory stand for the root directory of a container.
package filestest
