package sim

import (
	"slices"
	"strings"
)

// Steps splits the script of a random test at its commas.
func Steps(text string) (steps []string) {
	for step := range strings.SplitSeq(text, ",") {
		step = strings.TrimSpace(step)
		if step != "" {
			steps = append(steps, step)
		}
	}
	return steps
}

// Shrink removes steps for as long as the remaining steps still fail.
func Shrink(steps []string, fails func([]string) bool) []string {
	for size := max(1, len(steps)/2); size > 0; size /= 2 {
		for end := len(steps); end >= size; end -= size {
			if shorter := slices.Concat(steps[:end-size], steps[end:]); fails(shorter) {
				steps = shorter
			}
		}
	}
	return steps
}
