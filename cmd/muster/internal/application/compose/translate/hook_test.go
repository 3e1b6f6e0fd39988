package translate_test

import (
	"encoding/base64"
	"testing"
)

// The script is in a Secret whose name is in the pod template, so another text would restart deployed services.
func TestHookScriptIsStable(t *testing.T) {
	secret := func(script string) string {
		return "Secret COMPOSE_POST_START:" + base64.StdEncoding.EncodeToString([]byte(script))
	}
	checkWeb(t, map[string]string{
		`post_start: [{command: [a, b]}, {command: [c]}]`:  secret(`(exec 'a' 'b') && (exec 'c')`),
		`post_start: [{command: [a], working_dir: /srv}]`:  secret(`(cd '/srv' && exec 'a')`),
		`post_start: [{command: [a], environment: [A=b]}]`: secret(`(export 'A=b' && exec 'a')`),
	})
}
