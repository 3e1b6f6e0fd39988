package cmdline

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/userfile"
	"github.com/musterhq/muster/internal/userfile/scalar"
)

// ListAnnotation marks string flags that take comma-separated values.
const ListAnnotation = "muster/several"

// Canonical rewrites a boolean, number, duration or list, as people type it, in the syntax of its flag. It returns
// any other value unchanged.
func Canonical(f *pflag.Flag, value string) string {
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return Boolean(value)
	case isInteger(f):
		number, err := scalar.Integer(value)
		if err == nil {
			return strconv.FormatInt(number, 10)
		}
	case kind == "duration":
		duration, err := scalar.Duration(value)
		if err == nil {
			return duration.String()
		}
	case IsList(f) && !strings.Contains(value, `"`): // pflag keeps quoted items as they are
		items := scalar.List(value)
		for i, item := range items {
			items[i] = Item(f, item)
		}
		return cmp.Or(strings.Join(items, ","), value) // For some flags, no items would mean all.
	}
	return value
}

// Boolean rewrites yes, no, on and off as true or false. It returns any other value unchanged.
func Boolean(value string) string {
	parsed, err := scalar.Bool(value)
	if err != nil {
		return value
	}
	return strconv.FormatBool(parsed)
}

// Item trims one item of a list, or both sides of a key=value pair.
func Item(f *pflag.Flag, item string) string {
	item = userfile.Trim(item)
	if key, value, ok := strings.Cut(item, "="); ok && f.Value.Type() == "stringToString" {
		return userfile.Trim(key) + "=" + userfile.Trim(value)
	}
	return item
}

// IsList reports whether a flag takes comma-separated values.
func IsList(f *pflag.Flag) bool {
	return f.Value.Type() == "stringSlice" || f.Value.Type() == "stringToString" || f.Annotations[ListAnnotation] != nil
}

func isInteger(f *pflag.Flag) bool {
	return strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int")
}

// IsPath reports whether a flag names a file or a directory, judging by the placeholder in its help.
func IsPath(f *pflag.Flag) bool {
	placeholder, _ := pflag.UnquoteUsage(f)
	return f.Name == "data-dir" || slices.Contains([]string{"FILE", "DIR", "PATH", "DESTINATION"}, placeholder)
}

// Path is userfile.Path for a process whose working directory is dir. If the path exists exactly as typed, it may
// hold data, so Path keeps it and returns a warning. On error, path is the path as typed.
func Path(typed, dir string) (path string, warning, err error) {
	path, err = userfile.Path(typed)
	if err == nil && path == typed {
		return path, nil, nil
	}
	literal := typed
	if !filepath.IsAbs(typed) {
		literal = filepath.Join(dir, typed)
	}
	_, missing := os.Lstat(literal)
	switch {
	case missing != nil && err != nil:
		return typed, nil, err
	case missing != nil:
		return path, nil, nil
	case err != nil:
		return typed, nil, nil // an unusual name, but the right one
	}
	return typed, fmt.Errorf("%q exists, so Muster uses it instead of %q: stop Muster, move it, and write its new path", literal, path), nil
}

// expected says which values a flag accepts, in place of the errors of Go's parsers.
func expected(invalid *pflag.InvalidValueError) string {
	f := invalid.GetFlag()
	cause := cmp.Or(parseNumber(f.Value.Type(), invalid.GetValue()), invalid.Unwrap())
	_, isNumber := errors.AsType[*strconv.NumError](cause)
	switch {
	case f.Value.Type() == "bool":
		return "use true or false"
	case errors.Is(cause, strconv.ErrRange):
		return "the number is out of range"
	case isNumber && strings.HasPrefix(f.Value.Type(), "uint"):
		return "use a whole number of 0 or more, without a unit or separators"
	case isNumber && isInteger(f):
		return "use a whole number, without a unit or separators"
	case isNumber:
		return "use a number, such as 1.5"
	case f.Value.Type() == "duration":
		return "use a duration such as 90s, 15m, 6h or 2d"
	case IsList(f) && strings.HasPrefix(cause.Error(), "parse error"):
		return "separate the items with commas, and put quotes only around a whole item"
	}
	return cause.Error()
}

// parseNumber recovers why a value is not a number of a type such as uint16, because pflag discards the reason.
func parseNumber(flagType, value string) (err error) {
	kind := strings.TrimRight(flagType, "0123456789")
	bits, _ := strconv.Atoi(flagType[len(kind):]) // 0 means the size of an int.
	switch kind {
	case "int":
		_, err = strconv.ParseInt(value, 0, bits)
	case "uint":
		_, err = strconv.ParseUint(value, 0, bits)
	case "float":
		_, err = strconv.ParseFloat(value, bits)
	}
	return err
}

// InvalidValue rewrites the error of a flag's Set method so that it says what to write.
func InvalidValue(err error) error {
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	return fmt.Errorf("invalid argument %q for \"--%s\" flag: %s", invalid.GetValue(), invalid.GetFlag().Name, expected(invalid))
}
