package host

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/settingsclient"
	"github.com/musterhq/muster/internal/model/settings"
)

// sharedFlags returns the cluster settings that the command line or the configuration file has set, with the current
// contents of their files. A file that cannot be read has an empty value, and causes an error.
func sharedFlags(flags *pflag.FlagSet) (settings.Values, error) {
	values := settings.Values{}
	var failures []error
	for _, key := range settings.Keys() {
		flag := flags.Lookup(key.Name)
		if flag == nil || !flag.Changed {
			continue
		}
		value := flag.Value.String()
		if strings.HasPrefix(flag.Value.Type(), "string") && flag.Value.Type() != "string" { // pflag prints a list as [a,b].
			value = strings.TrimSuffix(strings.TrimPrefix(value, "["), "]")
		}
		if key.File {
			var err error
			value, err = settingsclient.ReadFile(value)
			failures = append(failures, err)
		}
		values[key.Name] = value
	}
	return values, errors.Join(failures...)
}
