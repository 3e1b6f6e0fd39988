package distro_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/distro"
)

func TestAdvice(t *testing.T) {
	for _, test := range []struct{ osRelease, containerd, modules string }{
		{"VERSION_ID=\"13\"\nID=debian\n", "apt install containerd", "apt install --reinstall linux-image-6.1"},
		{"ID_LIKE=debian\nID=ubuntu\n", "apt install containerd", "apt install linux-modules-extra-6.1"},
		{"ID=linuxmint\nID_LIKE=\"ubuntu debian\"", "apt install containerd", "apt install linux-modules-extra-6.1"},
		{"ID='amzn'\nID_LIKE='centos rhel fedora'", "dnf install containerd", "dnf install kernel-modules-extra-6.1"},
		{"ID=\"rhel\"\nID_LIKE=fedora", "/rhel/docker-ce.repo && dnf install containerd.io", "dnf install kernel-modules-extra-6.1"},
		{"ID=rocky\nID_LIKE=rhel", "/centos/docker-ce.repo && dnf install containerd.io", "dnf install kernel-modules-extra-6.1"},
		{"ID=opensuse-leap\nID_LIKE=\"suse opensuse\"", "zypper install containerd", "zypper install kernel-default"},
		{"ID=arch", "pacman -S containerd", ""},
		{"ID=alpine", "apk add containerd", ""},
		{"#ID=debian\nID=nixos", "install the package containerd", ""},
	} {
		for _, path := range []string{"etc/os-release", "usr/lib/os-release"} {
			family := distro.Detect(fstest.MapFS{path: {Data: []byte(test.osRelease)}})
			if got := family.InstallContainerd(); !strings.HasSuffix(got, test.containerd) {
				t.Errorf("%q in %s: got %q, want %q", test.osRelease, path, got, test.containerd)
			}
			if got := family.InstallModules("6.1"); got != test.modules {
				t.Errorf("%q in %s: got %q, want %q", test.osRelease, path, got, test.modules)
			}
		}
	}
}

func TestModulesOfOtherKernels(t *testing.T) {
	for want, got := range map[string]string{
		"apt install linux-modules-extra-raspi linux-modules-extra-5.15.0-1-raspi": distro.Ubuntu.InstallModules("5.15.0-1-raspi"),
		"dnf install kernel-uek-modules-extra-5.15.0-1.el9uek.x86_64":              distro.CentOS.InstallModules("5.15.0-1.el9uek.x86_64"),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
