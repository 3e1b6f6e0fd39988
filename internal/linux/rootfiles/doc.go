// Package rootfiles performs the file operations of package agentexec below a container's root directory. It needs Linux.
//
// The container's processes can change the tree at any time. The package therefore never passes a path to the kernel:
// it opens one element at a time without following symlinks, checks what it has opened, and resolves symlinks and ".."
// itself. The kernel checks the permissions, because the thread has the credentials of a user of the container.
//
// os.Root is not enough: it rejects absolute symlinks, enters /proc, and opens devices.
package rootfiles
