package randtest

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/process/jitter"
)

func TestParse(t *testing.T) {
	for value, want := range map[string]uint64{"": 1, "42": 42, "0": 0, "-1": 0, "Random": 0} {
		if got, err := parse(value); got != want || (err != nil) != (want == 0) {
			t.Errorf("parse(%q) = %d, %v; want %d", value, got, err, want)
		}
	}
	seen := map[uint64]bool{}
	for range 10 {
		seed, _ := parse("random")
		seen[seed] = true
	}
	if len(seen) < 2 || seen[0] {
		t.Errorf("random seeds: %v", seen)
	}
}

func TestCheckSeedsRapid(t *testing.T) {
	Check(t, func(*rapid.T) {})
	if got, want := flag.Lookup("rapid.seed").Value.String(), strconv.FormatUint(Seed(t), 10); got != want {
		t.Errorf("rapid's seed is %s, want %s", got, want)
	}
}

func TestEnvironmentKeepsTheIterations(t *testing.T) {
	for _, test := range []struct {
		seed, quick string
		iterations  int
		want        string
	}{
		{"", "", 1, "MUSTER_TEST_SEED=7 MUSTER_TEST_QUICK=1"},
		{"7", "1", 1, "MUSTER_TEST_SEED=7 MUSTER_TEST_QUICK=1"},
		{"random", "", 100, "MUSTER_TEST_SEED=7"},
	} {
		t.Setenv(variable, test.seed)
		t.Setenv(quickVariable, test.quick)
		if got, iterations := environment(7), Iterations(1, 100); got != test.want || iterations != test.iterations {
			t.Errorf("%+v: got %q and %d iterations", test, got, iterations)
		}
	}
}

func TestBubbleSeedsJitter(t *testing.T) {
	draw := func(t *testing.T) (order []int) {
		Bubble(t, func(*testing.T) { order = jitter.Perm(20) })
		return order
	}
	first := draw(t)
	if again := draw(t); !slices.Equal(again, first) {
		t.Errorf("the same test drew %v, and then %v", first, again)
	}
	t.Run("another name", func(t *testing.T) {
		if slices.Equal(draw(t), first) {
			t.Errorf("two tests drew %v", first)
		}
	})
}

var (
	// unseeded matches rapid's and testing/quick's own seeding, the global generator of math/rand,
	// and seeds from the clock.
	unseeded = regexp.MustCompile(`\b(rapid\.(Make)?Check|quick\.Check\w*|randfill\.New)\(` +
		`|(^|[^.\w])rand\.(N|Int\w+|Uint\w*|Float\w+|Perm|Shuffle)\(` +
		`|(?i:seed|PCG|source).*time\.Now\(\)\.Unix`)
	// Tests on real clusters and virtual machines cannot be reproduced from a seed.
	exempt = regexp.MustCompile(`(?m)^//go:build.* (e2e|vm)\b`)
)

func TestEveryTestIsSeeded(t *testing.T) {
	for _, dir := range []string{"agent", "cmd", "integration", "internal", "sdk", "services"} {
		err := filepath.WalkDir(filepath.Join("../../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			if exempt.Match(source) {
				return err
			}
			for line := range strings.Lines(string(source)) {
				// The expression is too slow for every line.
				if (strings.Contains(line, "rand") || strings.Contains(line, "Check") || strings.Contains(line, "Unix")) && unseeded.MatchString(line) {
					t.Errorf("%s: use package randtest instead of: %s", path, strings.TrimSpace(line))
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
