// Package redact removes secret values from texts that more users can read than the values.
package redact

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const (
	// Mask replaces a value.
	Mask = "[redacted]"
	// MinLength is the length below which a value, such as "false" or "1000", is too common to be recognized as a secret.
	MinLength = 6

	// keyLength is the number of leading bytes by which a Filter looks up a piece.
	keyLength = 4
	// pieceLength bounds one comparison. A longer value is matched in pieces.
	pieceLength = 64
	// maxComparisons bounds the CPU time for one text. The rest of the text is masked.
	maxComparisons = 1 << 20
)

// Filter masks a fixed set of strings. It is safe for concurrent use, and the zero Filter masks nothing.
type Filter struct{ pieces map[string][]string }

// NewFilter returns a Filter for exactly these strings. It ignores those with fewer than 4 bytes.
func NewFilter(texts []string) Filter {
	var pieces []string
	for _, text := range texts {
		for from := 0; from+pieceLength < len(text); from += pieceLength {
			pieces = append(pieces, text[from:from+pieceLength])
		}
		if len(text) >= keyLength {
			pieces = append(pieces, text[max(0, len(text)-pieceLength):])
		}
	}
	slices.Sort(pieces)
	f := Filter{pieces: map[string][]string{}}
	for _, piece := range slices.Compact(pieces) {
		key := piece[:keyLength]
		f.pieces[key] = append(f.pieces[key], piece)
	}
	return f
}

// Text replaces each run of the Filter's strings, which may overlap, with one Mask.
func (f Filter) Text(text string) string {
	if len(f.pieces) == 0 {
		return text
	}
	var out strings.Builder
	comparisons := 0
	hiddenUntil := 0
	wasHidden := false
	for i := range len(text) {
		if comparisons > maxComparisons {
			return out.String() + Mask
		}
		candidates := f.pieces[text[i:min(len(text), i+keyLength)]]
		comparisons += len(candidates)
		for _, piece := range candidates {
			if strings.HasPrefix(text[i:], piece) {
				hiddenUntil = max(hiddenUntil, i+len(piece))
			}
		}
		isHidden := i < hiddenUntil
		switch {
		case !isHidden:
			out.WriteByte(text[i])
		case !wasHidden:
			out.WriteString(Mask)
		}
		wasHidden = isHidden
	}
	return out.String()
}

// Forms returns a value as programs print it: unchanged, quoted, in a URL and in base64.
func Forms(value string) []string {
	inJSON, _ := json.Marshal(value) // A string always encodes.
	quoted := withoutQuotes(strconv.Quote(value))
	forms := []string{
		value, quoted, withoutQuotes(strconv.Quote(quoted)), withoutQuotes(string(inJSON)),
		url.QueryEscape(value), url.PathEscape(value), url.User(value).String(),
		strings.ReplaceAll(url.QueryEscape(value), "+", "%20"), base64.StdEncoding.EncodeToString([]byte(value)),
	}
	if len(value) >= MinLength {
		forms = append(forms, withinBase64(value)...)
	}
	slices.Sort(forms)
	return slices.Compact(forms)
}

func withoutQuotes(quoted string) string { return quoted[1 : len(quoted)-1] }

// withinBase64 returns the characters that encode a value within a longer text, such as "user:password". They depend on
// the value's offset in a group of three bytes. A character that also has bits of a neighbour is omitted.
func withinBase64(value string) (forms []string) {
	for offset := range 3 {
		shifted := append(make([]byte, offset), value...)
		first := (offset*8 + 5) / 6
		end := len(shifted) * 8 / 6
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			forms = append(forms, encoding.EncodeToString(shifted)[first:end])
		}
	}
	return forms
}
