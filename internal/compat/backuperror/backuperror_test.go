package backuperror_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/compat/backuperror"
)

const damaged = "the repository is damaged: "

var (
	pack  = "data/ab/" + strings.Repeat("ab", 32)
	index = "index/" + strings.Repeat("cd", 32)
)

func TestNodeDamage(t *testing.T) {
	checksum := damaged + "blob 01234567 in " + pack + " does not match its checksum"
	unindexed := damaged + "data blob 01234567 is in no index"
	for text, want := range map[string]backuperror.Damage{
		"restore file: " + checksum:            {Message: checksum, File: pack},
		damaged + index + " cannot be decoded": {Message: damaged + index + " cannot be decoded", File: index},
		unindexed:                              {Message: unindexed, NotIndexed: true},
		"a long path…cannot be decoded":        {Message: damaged + "a long path…cannot be decoded"},
	} {
		if got := backuperror.NodeDamage(text); got != want {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

func TestRecordedDamage(t *testing.T) {
	missing := damaged + pack + " is missing"
	for text, want := range map[string]backuperror.Damage{
		missing:                                {Message: missing, File: pack},
		missing + "; node n is unreachable":    {Message: missing, File: pack},
		damaged + "config cannot be decrypted": {Message: damaged + "config cannot be decrypted"},
		"shop/a: " + missing:                   {},
		"":                                     {},
	} {
		got, ok := backuperror.RecordedDamage(text)
		if got != want || ok != (want.Message != "") {
			t.Errorf("%s: %+v, %t", text, got, ok)
		}
	}
}

func TestNamesVolume(t *testing.T) {
	for text, want := range map[string]bool{
		"copy volume pvc-a: no space left on device":  true,
		"volume pvc-a: the volume has no data":        true,
		"copy volume pvc-ab: no space left on device": false,
	} {
		if backuperror.NamesVolume(text, "pvc-a") != want {
			t.Error(text)
		}
	}
}

func TestUnverified(t *testing.T) {
	for text, want := range map[string]bool{
		"verify stored data: volumes/c/pvc-a: permission denied": true,
		"shop/a: node n is unreachable":                          false,
	} {
		if backuperror.Unverified(text) != want {
			t.Error(text)
		}
	}
}
