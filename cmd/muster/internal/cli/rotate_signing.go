package cli

import (
	"errors"
	"math"
	"time"

	"github.com/spf13/cobra"

	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

// maxSigningDelay catches a wrong unit. No other key can be rotated during the delay.
const maxSigningDelay = 7 * 24 * time.Hour

// addSigningFlags adds the flags that only `muster rotate signing-key` has.
func addSigningFlags(c *cobra.Command, request *rotationv1.BeginRequest) {
	setDelay := func(text string) error {
		delay, err := time.ParseDuration(text)
		if err != nil || delay < 0 || delay > maxSigningDelay {
			return errors.New("must be a duration between 0 and 168h, such as 2h")
		}
		request.DelaySeconds = new(uint32(math.Ceil(delay.Seconds())))
		return nil
	}
	c.Flags().StringVar(&request.Algorithm, "algorithm", "", "`ALGORITHM` of the new key: ES256 or RS256 (default: the algorithm of the current key)")
	c.Flags().Func("delay", "`DURATION` for which the new key is published before it signs, so that external services can fetch it; repeat the command to change the delay", setDelay)
	c.Example = `  # Switch to RS256
  muster rotate signing-key --algorithm RS256

  # Give external services two hours to fetch the new key
  muster rotate signing-key --delay 2h --detach`
}
