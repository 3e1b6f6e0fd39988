//go:build long

package differential_test

import (
	"fmt"
	"net/http"
	"strings"
)

// protocol runs the scripts in testdata/protocol. Their responses depend on the version, so only the keys are compared.
func protocol(p *pair) {
	p.seeds()
	p.runScripts("protocol", keysOf)
}

// keysOf replaces each value by its type, and merges the items of each list.
func keysOf(v any) any {
	out := object{}
	switch v := v.(type) {
	case object:
		for key, value := range v {
			if key == "paths" || key == "schemas" { // The keys are the names of APIs.
				value = nil
			}
			out[key] = keysOf(value)
		}
		delete(out, "managedFields")
	case []any:
		for _, item := range v {
			merge(out, members(keysOf(item)))
		}
	default:
		return fmt.Sprintf("%T", v)
	}
	return out
}

func merge(into, from object) {
	for key, value := range from {
		if nested := members(into, key); nested != nil {
			merge(nested, members(value))
		} else {
			into[key] = value
		}
	}
}

// headersOf returns the headers whose presence or value is the same in any two clusters.
func headersOf(header http.Header) object {
	out := object{}
	for name, values := range header {
		switch name {
		case "Content-Length", "Warning": // Go sets the length of short responses.
		case "Date", "Etag", "Last-Modified":
			out[name] = "SET"
		default:
			out[name] = mask(strings.Join(values, ", "))
		}
	}
	return out
}
