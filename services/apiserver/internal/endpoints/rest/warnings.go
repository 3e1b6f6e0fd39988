package rest

import (
	"net/http"
	"slices"
	"unicode/utf8"

	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// Kubernetes' limits, in characters: if the warnings of a response exceed warningsLimit in total, each is
// truncated to warningLimit, and the rest are dropped once the truncated ones reach warningsLimit.
const (
	warningsLimit = 4096
	warningLimit  = 256
)

// warnings collects the Warning headers of one response.
type warnings struct {
	texts           []string
	full, truncated int // total length without and with truncation
}

// addWarning adds a warning to a response that has not started yet.
func addWarning(w http.ResponseWriter, text string) {
	t, ok := w.(*responseWriter)
	if !ok {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.abandoned {
		t.warnings.add(text)
	}
}

func (w *warnings) add(text string) {
	if (w.full > warningsLimit && w.truncated >= warningsLimit) || slices.Contains(w.texts, text) {
		return
	}
	length := utf8.RuneCountInString(text)
	w.texts = append(w.texts, text)
	w.full += length
	w.truncated += min(length, warningLimit)
}

// flush moves the warnings into the header.
func (w *warnings) flush(header http.Header) {
	for _, text := range w.texts {
		if w.full > warningsLimit && utf8.RuneCountInString(text) > warningLimit {
			text = string([]rune(text)[:warningLimit])
		}
		if value, err := utilnet.NewWarningHeader(299, "-", text); err == nil {
			header.Add("Warning", value)
		}
	}
	w.texts = nil
}
