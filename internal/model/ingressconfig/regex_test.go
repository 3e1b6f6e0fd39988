package ingressconfig_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

func TestCheckRegex(t *testing.T) {
	for expression, taken := range map[string]bool{
		`/api(/|$)(.*)`: true, `/[a-z]{1,255}/[0-9a-f]{64}`: true,
		`(a){700}`: true, `((a)?){1000}`: true, // v0.5.0 accepted these.
		`(`: false, `(abcde){1000}`: false, `((abcde){1000}){0,}`: false, `\pL{900}`: false, `((((a)))){1000}`: false,
	} {
		if err := ingressconfig.CheckRegex(expression); (err == nil) != taken {
			t.Errorf("%s: %v", expression, err)
		}
	}
}
