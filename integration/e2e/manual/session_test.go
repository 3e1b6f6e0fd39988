package manual_test

import (
	"os/exec"
	"reflect"
	"testing"

	"github.com/musterhq/muster/integration/e2e/manual"
	"github.com/musterhq/muster/internal/doctest/page"
)

func TestSteps(t *testing.T) {
	got, err := manual.Steps(page.Block{Text: page.Text{Line: 5, Text: "first# ls \\\n  /\netc\nsecond# true\n"}})
	want := []manual.Step{
		{Line: 5, Machine: "first", Command: "ls \\\n  /", Output: []string{"etc"}},
		{Line: 8, Machine: "second", Command: "true"},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if _, err := manual.Steps(page.Block{Text: page.Text{Text: "muster start\n"}}); err == nil {
		t.Error("a console without a prompt is taken")
	}
}

func TestCheckResult(t *testing.T) {
	for command, right := range map[string]bool{
		"echo a":                     true,
		"echo a; false # fails":      true,
		"echo a; false":              false,
		"echo a # fails":             false,
		"echo b; false # fails":      false,
		"echo a; kill -9 $$ # fails": false,
	} {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", command).Output()
		err = manual.Step{Command: command, Output: []string{"a"}}.CheckResult(string(out), err)
		if (err == nil) != right {
			t.Errorf("%s: %v", command, err)
		}
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		page  []string
		right bool
	}{
		{nil, true},
		{[]string{"NAME ROLE", "first leader"}, true},
		{[]string{"first … 7ms"}, true},
		{[]string{"first leader", "NAME ROLE"}, false},
		{[]string{"first"}, false},
		{[]string{"first leader", "first leader"}, false},
	} {
		if err := (manual.Step{Output: c.page}).Check("NAME    ROLE\nsecond  voter\nfirst   leader\nfirst   was   away 12ms\n"); err == nil != c.right {
			t.Errorf("%q: %v", c.page, err)
		}
	}
}
