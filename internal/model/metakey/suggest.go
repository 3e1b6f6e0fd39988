package metakey

import "strings"

// closest returns the key that a user most likely meant. Outside Muster's domain, only the domain may be misspelled.
func closest(name, kind string) (best Key, ok bool) {
	if !Mentioned(name) || isForeign(name) {
		return best, false
	}
	typed := words(name)
	least := 1
	if InDomain(name) {
		least = 2 * unrelated
	}
	for _, key := range Keys() {
		if key.Internal {
			continue
		}
		d := 2 * distance(typed, words(key.Name))
		if d > 0 && !key.appliesTo(kind) {
			d++
		}
		if d < least {
			best, ok, least = key, true, d
		}
	}
	return best, ok
}

// isForeign reports whether a key's domain is too far from muster.io to be a misspelling, such as mustermann.de.
func isForeign(name string) bool {
	const maxEdits = 4
	domain, _, found := strings.Cut(strings.ToLower(name), "/")
	return found && !InDomain(name) && EditDistance(domain, "muster.io") > maxEdits
}

// isTypo reports whether typed is a word with one wrong, missing or extra letter, or with two adjacent letters swapped.
func isTypo(typed, word string) bool {
	for typed != "" && word != "" && typed[0] == word[0] {
		typed, word = typed[1:], word[1:]
	}
	for typed != "" && word != "" && typed[len(typed)-1] == word[len(word)-1] {
		typed, word = typed[:len(typed)-1], word[:len(word)-1]
	}
	swapped := len(typed) == 2 && len(word) == 2 && typed[0] == word[1] && typed[1] == word[0]
	return swapped || max(len(typed), len(word)) == 1
}

// Closest returns the one of the known keys that is closest to name, or "" if none is close.
func Closest(name string, known []string) (best string) {
	least := extraWord
	for _, candidate := range known {
		if d := distance(words(name), words(candidate)); d < least {
			best, least = candidate, d
		}
	}
	return best
}

// words returns the part of a key after its domain, in lower case and without separators.
func words(name string) string {
	name = strings.ToLower(name)
	if _, after, found := strings.Cut(name, "/"); found {
		name = after
	} else { // The slash is misspelled.
		name = strings.TrimPrefix(strings.TrimPrefix(name, "muster"), ".io")
	}
	return strings.NewReplacer("-", "", "_", "", ".", "").Replace(name)
}

// The distances beyond those of typos.
const (
	missingWord = iota + 4
	extraWord
	unrelated
)

// distance says how far the words that a user typed are from those of a key.
func distance(typed, known string) int {
	switch d := EditDistance(typed, known); {
	case d <= min(len(typed)/3, 3):
		return d
	case lacksWord(typed, known):
		return missingWord
	case lacksWord(known, typed):
		return extraWord
	}
	return unrelated
}

// lacksWord reports whether short is long without its beginning, its middle or its end.
func lacksWord(short, long string) bool {
	if len(short) <= 3 || len(short) >= len(long) {
		return false
	}
	same := 0
	for same < len(short) && short[same] == long[same] {
		same++
	}
	rest := short[same:]
	return strings.HasSuffix(long, short) || (strings.HasSuffix(long, rest) && (rest == "" || len(rest) > 3))
}

// EditDistance returns the Levenshtein distance. Validation has limited keys to 317 bytes.
func EditDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
