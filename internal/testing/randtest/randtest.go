// Package randtest seeds property tests, other randomized tests, and Muster's own jitter.
//
// The seed is fixed, so that a test fails because of a change and not by chance. Set
// MUSTER_TEST_SEED=random to try another seed with more iterations, and also MUSTER_TEST_QUICK=1
// to keep the default iterations. A test that fails prints the values that reproduce its input.
package randtest

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/process/jitter"
)

const variable, quickVariable = "MUSTER_TEST_SEED", "MUSTER_TEST_QUICK"

// processSeed is read during a test and not at startup, because only then does go test include
// the variable in its cache key.
var processSeed = sync.OnceValues(func() (uint64, error) { return parse(os.Getenv(variable)) })

// parse never returns the seed 0, which makes rapid choose a random seed.
func parse(value string) (uint64, error) {
	switch value {
	case "":
		return 1, nil
	case "random":
		return 1 + uint64(rand.Uint32()), nil
	}
	seed, err := strconv.ParseUint(value, 10, 64)
	if err != nil || seed == 0 {
		return 0, fmt.Errorf(`%s is %q, want "random" or a positive number`, variable, value)
	}
	return seed, nil
}

// Seed returns the seed of this test process, and logs how to reproduce the run if t fails.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := processSeed()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("reproduce with", environment(seed))
		}
	})
	return seed
}

// environment returns the variables that select a seed and the iterations of this process.
func environment(seed uint64) string {
	if quick() {
		return fmt.Sprintf("%s=%d %s=1", variable, seed, quickVariable)
	}
	return fmt.Sprintf("%s=%d", variable, seed)
}

func quick() bool { return os.Getenv(variable) == "" || os.Getenv(quickVariable) != "" }

// Bubble runs test in virtual time, like synctest.Test, and seeds package jitter from Seed and the test's name.
// The jitter thus does not depend on earlier tests, but parallel tests share it.
func Bubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	jitter.Seed(Seed(t), uint64(crc32.ChecksumIEEE([]byte(t.Name()))))
	synctest.Test(t, test)
}

// Seeds returns n consecutive seeds, starting with Seed.
func Seeds(t testing.TB, n int) []uint64 {
	t.Helper()
	first, seeds := Seed(t), make([]uint64, n)
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	return seeds
}

// New returns a generator that starts from Seed. It is not safe for concurrent use.
func New(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 2))
}

// Iterations returns few by default, and many when MUSTER_TEST_SEED is set without MUSTER_TEST_QUICK.
func Iterations(few, many int) int {
	if quick() {
		return few
	}
	return many
}

var seedRapid sync.Once

// Check runs rapid.Check with Seed. The flag -rapid.seed takes precedence.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seed := Seed(t)
	seedRapid.Do(func() {
		if f := flag.Lookup("rapid.seed").Value; f.String() == "0" {
			_ = f.Set(strconv.FormatUint(seed, 10)) // The flag accepts every uint64.
		}
	})
	rapid.Check(t, property)
}
