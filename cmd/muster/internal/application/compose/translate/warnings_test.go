package translate_test

import "testing"

func TestUnsetVariablesShareOneWarning(t *testing.T) {
	checkWeb(t, map[string]string{
		`command: "$UNSET_B $UNSET_A $UNSET_B"`: "warnings the variables UNSET_A, UNSET_B are not set\nwarnings !the variable UNSET",
	})
}
