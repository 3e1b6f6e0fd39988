package settings

import (
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/userfile"
	"github.com/musterhq/muster/internal/userfile/scalar"
)

// Normalized returns the values in their stored form. An administrator may write a value as in the configuration file,
// such as 1d or yes. The cluster stores Go's syntax, 24h or true, because servers of every version read that.
//
// An invalid value stays as it is, so that validation reports it.
func (v Values) Normalized() Values {
	normalized := maps.Clone(v)
	for _, key := range Keys() {
		if key.normalize != nil && v.Has(key.Name) {
			normalized[key.Name] = key.normalize(v[key.Name])
		}
	}
	return normalized
}

func normalizeBool(text string) string {
	value, err := scalar.Bool(text)
	if err != nil {
		return text
	}
	return strconv.FormatBool(value)
}

func normalizeInteger(text string) string {
	value, err := scalar.Integer(text)
	if err != nil {
		return text
	}
	return strconv.FormatInt(value, 10)
}

// normalizeDuration keeps 90m, so that the stored value still matches the administrator's manifest.
func normalizeDuration(text string) string {
	_, err := time.ParseDuration(text)
	if err == nil {
		return text
	}
	value, err := scalar.Duration(text)
	if err != nil {
		return text
	}
	if value%time.Hour == 0 {
		return strconv.FormatInt(int64(value/time.Hour), 10) + "h"
	}
	return value.String()
}

// normalizeList keeps ordinary spaces, which parseList ignores.
func normalizeList(text string) string {
	if userfile.Lookalike(text) == "" {
		return text
	}
	trimmed := userfile.Trim(text)
	if userfile.Lookalike(trimmed) == "" { // Otherwise the items may have their own quotes.
		text = trimmed
	}
	return strings.Join(scalar.List(text), ",")
}
