package dockercompat_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// The encoding is in pod templates, so another order of the fields would restart every Compose service after an upgrade.
func TestEncodingOfV060(t *testing.T) {
	const want = `{"a":{"user":"u","groups":["g"],"ulimits":{"nofile":{"soft":1,"hard":2}},"fillVolumes":["/v"],"fileOwners":{"/f":"1:2"},` +
		`"clearEntrypoint":true,"healthcheck":{"interval":"1s","timeout":"2s","startPeriod":"3s","startInterval":"4s","retries":5},` +
		`"restart":{"limit":0},"stopTimeoutSeconds":10,"noServiceVariables":true,"awaitAttach":true,"privatePID":true,"privateIPC":true,` +
		`"devices":[{"hostPath":"/dev/fuse"}],"deviceRules":["c 1:3 rw"],"tmpfs":{"/run":"ro"},"seededFiles":{"/s":"seed"}}}`
	options, err := dockercompat.DecodeOptions(map[string]string{dockercompat.ContainerOptions: want})
	if got := dockercompat.EncodeOptions(options); err != nil || got != want {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
}
