// Package dev has the tests of `muster dev`, which need root. They start and end clusters on this
// machine.
package dev
