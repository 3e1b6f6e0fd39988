package volumebinding_test

import (
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

func TestParametersBecomeThePolicy(t *testing.T) {
	annotations, err := volumebinding.LocalAnnotations(map[string]string{
		"standby": "true", "standbyInterval": "5m", "failover": "automatic", "moveOnDrain": "true", "backup": "false",
	})
	want := localvolume.Policy{Standby: true, Interval: 5 * time.Minute, Automatic: true, MoveOnDrain: true, SkipBackup: true}
	if got := localvolume.PolicyOf(annotations); err != nil || got != want {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
}

func TestInvalidParametersAreNamed(t *testing.T) {
	for want, parameters := range map[string]map[string]string{
		`"standy": not supported`:          {"standy": "true"},
		`must be true or false, not "yes"`: {"standby": "yes"},
		"at least 10s":                     {"standby": "true", "standbyInterval": "1s"},
		"the parameter standby":            {"failover": "automatic"},
	} {
		if _, err := volumebinding.LocalAnnotations(parameters); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %s", parameters, err, want)
		}
	}
}
