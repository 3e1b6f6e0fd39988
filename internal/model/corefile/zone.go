package corefile

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// noOpPlugins are accepted and ignored, because nodes always behave that way.
var noOpPlugins = []string{"errors", "loop", "reload", "loadbalance"}

// withOptions are the plugins that accept a block.
var withOptions = []string{"forward", "hosts", "rewrite", "template"}

// readZone applies a block's directives to the named zones.
func (c Config) readZone(names []string, directives []directive) *Error {
	for _, name := range names {
		z := c.zone(name)
		if len(c.Zones) > maxZones {
			return &Error{Reason: fmt.Sprintf("more than %d zones", maxZones)}
		}
		for _, d := range directives {
			if err := z.readPlugin(d); err != nil {
				return &Error{Line: max(d.line, lineOf(err)), Reason: err.Error()}
			}
		}
	}
	return nil
}

func (z *Zone) readPlugin(d directive) error {
	plugin, args := d.words[0], d.words[1:]
	if d.isBlock && !slices.Contains(withOptions, plugin) {
		return fmt.Errorf("the options of %s are not supported by this version of Muster", plugin)
	}
	switch plugin {
	case "forward":
		return z.readForward(args, d)
	case "hosts":
		return z.readHosts(args, d)
	case "rewrite":
		return z.readRewrite(args, d)
	case "template":
		return z.readTemplate(args, d)
	case "log":
		if len(args) > 1 || (len(args) == 1 && args[0] != ".") {
			return errors.New("log takes no arguments in this version of Muster: it logs all queries of the block")
		}
		z.Log = true
		return nil
	case "cache":
		return z.readCache(args)
	}
	if slices.Contains(noOpPlugins, plugin) {
		return nil
	}
	return fmt.Errorf("%s is not supported by this version of Muster; supported plugins: cache, forward, hosts, log, rewrite, template", plugin)
}

func (z *Zone) readCache(args []string) error {
	if len(args) == 0 {
		return nil
	}
	seconds, err := strconv.ParseUint(args[0], 10, 16)
	if err != nil || seconds == 0 || len(args) > 1 {
		return errors.New("cache takes a number of seconds, such as: cache 30")
	}
	z.CacheMax = time.Duration(seconds) * time.Second
	return nil
}

// lineError is an error on a line inside a block.
type lineError struct {
	error
	line int
}

func lineOf(err error) int {
	if l, ok := errors.AsType[lineError](err); ok {
		return l.line
	}
	return 0
}
