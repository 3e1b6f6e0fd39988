package settings

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// into returns a key's parser, which stores the parsed value in a field.
func into[T any](parse func(string) (T, error), field func(*Overrides) **T) func(*Overrides, string) error {
	return func(o *Overrides, text string) error {
		value, err := parse(text)
		if err != nil {
			return err
		}
		*field(o) = &value
		return nil
	}
}

// destination returns the parser of a part of the backup destination.
func destination(set func(*Destination, string)) func(*Overrides, string) error {
	return func(o *Overrides, text string) error {
		set(o.destination(), text)
		return nil
	}
}

func (o *Overrides) destination() *Destination {
	if o.BackupDestination == nil {
		o.BackupDestination = new(Destination)
	}
	return o.BackupDestination
}

func parseCredentialChain(o *Overrides, text string) (err error) {
	o.destination().CredentialChain, err = parseBool(text)
	return err
}

func parseText(text string) (string, error) { return text, nil }

func parseName(text string) (string, error) {
	if text == "" {
		return "", errors.New("must not be empty")
	}
	return text, nil
}

func parseBool(text string) (bool, error) {
	value, err := strconv.ParseBool(text)
	if err != nil {
		return false, errors.New("must be true or false")
	}
	return value, nil
}

func parseCount(text string) (int, error) {
	value, err := strconv.Atoi(text)
	if err != nil || value < 0 {
		return 0, errors.New("must be a whole number that is not negative")
	}
	return value, nil
}

func parseSeconds(text string) (int64, error) {
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil || value < 0 {
		return 0, errors.New("must be a whole number of seconds, such as 30")
	}
	return value, nil
}

func parsePort(text string) (uint16, error) {
	value, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0, errors.New("must be a port from 0 to 65535")
	}
	return uint16(value), nil
}

func parseDuration(text string) (time.Duration, error) {
	value, err := time.ParseDuration(text)
	if err != nil || value < 0 {
		return 0, errors.New("must be a duration that is not negative, such as 90s, 10m, 12h or 2d")
	}
	return value, nil
}

func parseList(text string) ([]string, error) {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items, nil
}

// parseSet parses a list whose order has no meaning.
func parseSet(text string) ([]string, error) {
	items, err := parseList(text)
	slices.Sort(items)
	return slices.Compact(items), err
}

func parsePool(text string) (lbpool.Pool, error) {
	entries, err := parseList(text)
	if err != nil {
		return lbpool.Pool{}, err
	}
	return lbpool.ParsePool(entries)
}

func parseOverlay(text string) (string, error) {
	if !slices.Contains(clusternetwork.Overlays(), text) {
		return "", errors.New("must be wireguard, vxlan or routes")
	}
	return text, nil
}

func parseTrusted(text string) (networks, error) {
	entries, err := parseList(text)
	if err != nil {
		return nil, err
	}
	return clusternetwork.ParseTrusted(entries)
}
