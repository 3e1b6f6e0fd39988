// Package distro identifies a machine's Linux distribution, and says how to install software on it.
package distro

import (
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Family is a group of distributions with the same package manager and package names.
type Family int

// The families. Advice for Unknown names no command.
const (
	Unknown Family = iota
	Debian
	Ubuntu
	Fedora
	RHEL
	// CentOS includes the rebuilds of RHEL, such as Rocky Linux and AlmaLinux.
	CentOS
	SUSE
	Arch
	Alpine
)

// families has the values of ID and ID_LIKE in os-release(5).
var families = map[string]Family{
	"debian": Debian, "ubuntu": Ubuntu, "fedora": Fedora, "amzn": Fedora, "rhel": RHEL, "centos": CentOS,
	"rocky": CentOS, "almalinux": CentOS, "ol": CentOS, "suse": SUSE, "arch": Arch, "alpine": Alpine,
}

// This returns the family of the local machine.
func This() Family { return Detect(os.DirFS("/")) }

// Detect returns the family of a root file system.
func Detect(root fs.FS) Family {
	text, err := fs.ReadFile(root, "etc/os-release")
	if err != nil {
		text, _ = fs.ReadFile(root, "usr/lib/os-release") // Without either file, the family is unknown.
	}
	values := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = strings.Fields(strings.Trim(value, `"'`))
	}
	for _, id := range slices.Concat(values["ID"], values["ID_LIKE"]) {
		if family, ok := families[id]; ok {
			return family
		}
	}
	return Unknown
}
