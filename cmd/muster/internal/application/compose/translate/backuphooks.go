package translate

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/backuphook"
)

// defaultBackupTimeout is longer than Velero's, because the usual command is a dump.
const defaultBackupTimeout = "10m"

// setBackupHooks translates the service's x-muster into the pod's annotations.
func (c *container) setBackupHooks() {
	timeout := cmp.Or(extension(c.service.Extensions, "backup_timeout"), defaultBackupTimeout)
	if d, err := time.ParseDuration(timeout); err != nil || d <= 0 {
		c.reject(c.at.At("x-muster", "backup_timeout"), "x-muster.backup_timeout %s is invalid; write a duration such as 30m", timeout)
	}
	c.setBackupHook(backuphook.Pre, timeout)
	c.setBackupHook(backuphook.Post, timeout)
}

func (c *container) setBackupHook(phase backuphook.Phase, timeout string) {
	key := string(phase) + "_backup"
	settings, _ := c.service.Extensions["x-muster"].(map[string]any)
	if settings[key] == nil {
		return
	}
	at := c.at.At("x-muster", key)
	command := hookCommand(settings[key])
	encoded, _ := json.Marshal(command) // Strings always encode.
	switch {
	case len(command) == 0 || settings[key] == "":
		c.reject(at, "x-muster.%s must be a shell command, or a list of strings", key)
	case c.hasSecret(at, strings.Join(command, " ")):
		c.reject(at, "x-muster.%s has a secret, which the pod's annotations would show; write $$NAME to read a variable in the container", key)
	case c.pod.Annotations[phase.Key("command")] != "":
		c.reject(at, "the service's pod already has a %s command, and can have only one; combine them", key)
	case len(c.spec.Volumes) == 0 && len(c.spec.VolumesFrom) == 0:
		c.warn(at, "x-muster.%s runs only when a volume of the service's pod is captured, and the service has none", key)
	}
	c.pod.Annotations[phase.Key("command")] = string(encoded)
	c.pod.Annotations[phase.Key("container")] = c.Name
	c.pod.Annotations[phase.Key("timeout")] = timeout
}

// hookCommand returns the arguments for a string or a list of strings, and otherwise nil.
func hookCommand(value any) (command []string) {
	if script, ok := value.(string); ok {
		return []string{"/bin/sh", "-c", script}
	}
	words, _ := value.([]any)
	for _, word := range words {
		text, ok := word.(string)
		if !ok {
			return nil
		}
		command = append(command, text)
	}
	return command
}
