//go:build !linux

package diskhealth

import "syscall"

const errCorrupt = syscall.EIO

// Host tests nothing on this system, where only temporary clusters run.
type Host struct{}

// Test implements Tester.
func (*Host) Test(string, Depth) (Disk, error) { return Disk{}, nil }

// Activity implements Tester.
func (*Host) Activity(Disk) Activity { return Activity{} }

// Clean implements Tester.
func (*Host) Clean(string) {}
