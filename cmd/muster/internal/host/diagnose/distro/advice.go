package distro

import "strings"

// Install returns the command that installs a package.
func (f Family) Install(name string) string {
	switch f {
	case Debian, Ubuntu:
		return "apt install " + name
	case Fedora, RHEL, CentOS:
		return "dnf install " + name
	case SUSE:
		return "zypper install " + name
	case Arch:
		return "pacman -S " + name
	case Alpine:
		return "apk add " + name
	}
	return "install the package " + name
}

// InstallContainerd returns the command that installs containerd and runc. install.sh has the same advice, for
// machines that do not have Muster yet.
func (f Family) InstallContainerd() string {
	directory, fromDocker := map[Family]string{RHEL: "rhel", CentOS: "centos"}[f]
	if !fromDocker {
		return f.Install("containerd")
	}
	repository := "https://download.docker.com/linux/" + directory + "/docker-ce.repo"
	return "curl -fsSL -o /etc/yum.repos.d/docker-ce.repo " + repository + " && " + f.Install("containerd.io")
}

// UpgradeContainerd returns the command that installs the newest containerd in the machine's repositories.
func (f Family) UpgradeContainerd() string {
	switch f {
	case Debian, Ubuntu: // Installing containerd would remove containerd.io, and Docker with it.
		return "apt update && apt install --only-upgrade '^containerd'"
	case Fedora, RHEL, CentOS:
		return "dnf upgrade 'containerd*'"
	case Arch:
		return "pacman -Syu"
	case Alpine:
		return "apk upgrade containerd"
	}
	return f.Install("containerd")
}

// InstallModules returns the command that installs all modules of a kernel release, or "" if no package is known.
func (f Family) InstallModules(release string) string {
	switch f {
	case Ubuntu:
		if strings.HasSuffix(release, "-raspi") { // Without the metapackage, the next kernel would lack VXLAN again.
			return f.Install("linux-modules-extra-raspi linux-modules-extra-" + release)
		}
		return f.Install("linux-modules-extra-" + release)
	case Debian:
		return f.Install("--reinstall linux-image-" + release)
	case Fedora, RHEL, CentOS: // Without the release, dnf would install the modules of a newer kernel.
		if strings.Contains(release, "uek.") { // Oracle's kernel
			return f.Install("kernel-uek-modules-extra-" + release)
		}
		return f.Install("kernel-modules-extra-" + release)
	case SUSE: // Minimal images have kernel-default-base.
		return f.Install("kernel-default")
	}
	return ""
}

// InstallIptablesService returns the command that installs a service to load iptables rules at boot, or "".
func (f Family) InstallIptablesService() string {
	switch f {
	case Debian, Ubuntu:
		return f.Install("iptables-persistent")
	case Fedora, RHEL, CentOS:
		return f.Install("iptables-services")
	}
	return ""
}

// Service returns the command for an action on a service: start, restart or status.
func (f Family) Service(action, name string) string {
	if f == Alpine {
		return "rc-service " + name + " " + action
	}
	return "systemctl " + action + " " + name
}
