package translate_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

func TestHostDevices(t *testing.T) {
	enterProject(t)
	for settings, want := range map[string]string{
		`devices: [/dev/dri/]`:                      "Deployment {hostPath:/dev/dri,permissions:rwm}\nDeployment values:[nas]\nDeployment type:Recreate",
		`devices: [/dev/net/tun]`:                   "Deployment !nas\nDeployment !privileged",
		`devices: ["/dev/serial/by-id/a:/dev/b:r"]`: "Deployment {hostPath:/dev/serial/by-id/a,path:/dev/b,permissions:r}",
		`devices: ["/dev/a:rw"]`:                    "Deployment {hostPath:/dev/a,permissions:rw}",
		`devices: ["/dev/a:/dev/a:x"]`:              "error devices: Invalid value",
		`devices: [nvidia.com/gpu=all]`:             "error use gpus",
		`device_cgroup_rules: ["c 188:* rw"]`:       "Deployment deviceRules:[c 188:* rw]",
		`device_cgroup_rules: ["c 188"]`:            "error device_cgroup_rules: Invalid value",
	} {
		compose := "services: {web: {image: app, " + settings + "}}"
		run(t, compose, translate.Options{Node: "nas"}).expect(t, compose, want)
	}
}
