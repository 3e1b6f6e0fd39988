package clip_test

import (
	"testing"

	"github.com/musterhq/muster/internal/text/clip"
)

func TestLimits(t *testing.T) {
	for _, tt := range []struct {
		text            string
		limit           int
		bytes, ellipsis string
	}{
		{"short", 5, "short", "short"},
		{"too long", 7, "too lon", "too …"},
		{"ääää", 7, "äää", "ää…"},
		{"ääää", 6, "äää", "ä…"},
		{"a\xffb", 5, "ab", "ab"},
		{"tiny limit", 2, "ti", "ti"},
	} {
		if got := clip.Bytes(tt.text, tt.limit); got != tt.bytes {
			t.Errorf("Bytes(%q, %d) = %q, want %q", tt.text, tt.limit, got, tt.bytes)
		}
		if got := clip.Ellipsis(tt.text, tt.limit); got != tt.ellipsis {
			t.Errorf("Ellipsis(%q, %d) = %q, want %q", tt.text, tt.limit, got, tt.ellipsis)
		}
	}
}
