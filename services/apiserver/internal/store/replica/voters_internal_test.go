package replica

import (
	"fmt"
	"testing"
)

func TestVoterPolicy(t *testing.T) {
	for name, test := range map[string]struct {
		voters         int
		before, ripe   []string
		urged          string
		promote, begin string
	}{
		"nobody":                           {voters: 1, promote: "[]", begin: "[]"},
		"a second one waits":               {voters: 1, ripe: []string{"a"}, promote: "[]", begin: "[a]"},
		"and is told once":                 {voters: 1, before: []string{"a"}, ripe: []string{"a"}, promote: "[]", begin: "[]"},
		"it votes first when a third came": {voters: 1, before: []string{"b"}, ripe: []string{"a", "b", "c"}, promote: "[b a c]", begin: "[]"},
		"who failed meanwhile does not":    {voters: 1, before: []string{"b"}, ripe: []string{"a"}, promote: "[]", begin: "[a]"},
		"two voters need a third":          {voters: 2, ripe: []string{"a"}, promote: "[a]", begin: "[]"},
		"who is urged does not wait":       {voters: 1, ripe: []string{"a"}, urged: "a", promote: "[a]", begin: "[]"},
	} {
		e := newVoterPolicy()
		e.awaiting = test.before
		e.force(test.urged)
		promote, begin := e.choose(test.voters, test.ripe)
		if fmt.Sprint(promote) != test.promote || fmt.Sprint(begin) != test.begin {
			t.Errorf("%s: promoted %v, began to wait %v", name, promote, begin)
		}
	}
}
