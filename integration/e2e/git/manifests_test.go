//go:build e2e

package git_test

import (
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

// deployed selects everything except a source's own objects.
const deployed = "--selector=!" + gitstatus.Label

const (
	sopsValue  = "ENC[AES256_GCM,data:aHVudGVyMg==,iv:YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE=,tag:YmJiYmJiYmJiYmJiYmJiYg==,type:str]"
	lfsPointer = "version https://git-lfs.github.com/spec/v1\noid sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\nsize 12345\n"
)

func configMap(name, value string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {value: %q}\n", name, value)
}

func volumeClaim(name string) string {
	return fmt.Sprintf(`---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %s}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`, name)
}

// deployment returns a Deployment whose container runs a script and then sleeps. keys are lines of the container.
func deployment(name, script string, keys ...string) string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: 1
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: busybox:latest
        command: [sh, -ec, %[2]q]
        %[3]s
`, name, script+"; exec sleep 100000", strings.Join(keys, "\n        "))
}

// composeFile returns a project with one sleeping service. keys are lines of the service.
func composeFile(service string, keys ...string) string {
	return fmt.Sprintf(`services:
  %s:
    image: busybox:latest
    command: [sleep, "100000"]
    restart: always
    stop_grace_period: 0s
    %s
`, service, strings.Join(keys, "\n    "))
}
