// Package rotate prints the progress and consequences of a key rotation (`muster rotate`).
package rotate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
)

// Key is a key that can be rotated, with its help texts.
type Key struct {
	ID                        rotationv1.Key
	Command, Name, What, Help string
	// next is printed in the ready phase, and after when the rotation has finished.
	next, after string
}

// Keys lists all keys that can be rotated.
var Keys = []Key{{
	ID: rotationv1.Key_KEY_CA, Command: "ca", Name: "the CA", What: "the cluster's certificate authority",
	Help: `Create a new CA, make all machines trust it alongside the old CA, and issue new
certificates to them. This command locks out no client. Afterwards, each user updates
their kubeconfig (muster rotate kubeconfig), and muster rotate finish drops the old CA.`,
	next: `Both CAs are trusted until you finish the rotation. To continue:
  1. muster rotate kubeconfig         for every other kubeconfig; the next step updates yours
  2. muster rotate finish --dry-run   lists the pods that may need a restart
  3. muster rotate finish`,
	after: "Create a new backup. `muster rotate kubeconfig` removes the old CA from a kubeconfig.",
}, {
	ID: rotationv1.Key_KEY_GOSSIP, Command: "gossip-key", Name: "the gossip key", What: "the key that encrypts gossip",
	Help: `Create a new gossip key, switch all machines to it, and drop the old key. No machine is
locked out: a machine that was down fetches the new key when it returns.`,
}, {
	ID: rotationv1.Key_KEY_SIGNING, Command: "signing-key", Name: "the signing key", What: "the key that signs service account tokens",
	Help: `Create a new key for service account tokens, and reissue the tokens in pods and in
Secrets. Old tokens stay valid until muster rotate finish.

If external services verify the tokens, use --delay, and update the files of
muster token export-discovery during the delay.`,
	next: `Pods and Secrets have new tokens, and the old ones still work. To continue:
  1. replace tokens that were copied out of the cluster
  2. muster rotate finish`,
	after: "Create a new backup.",
}}

// KeyOf returns the description of a key, or a generic one for a key that a later version added.
func KeyOf(id rotationv1.Key) Key {
	if at := slices.IndexFunc(Keys, func(k Key) bool { return k.ID == id }); at >= 0 {
		return Keys[at]
	}
	return Key{ID: id, Name: "a key"}
}

var phases = map[rotationv1.Phase]string{
	rotationv1.Phase_PHASE_TRUST:  "trust: machines accept both the new and the old key",
	rotationv1.Phase_PHASE_USE:    "use: machines start using the new key",
	rotationv1.Phase_PHASE_RENEW:  "renew: credentials signed by the old key are reissued",
	rotationv1.Phase_PHASE_READY:  "ready: both keys are valid",
	rotationv1.Phase_PHASE_SWITCH: "switch: servers present certificates from the new CA",
	rotationv1.Phase_PHASE_DROP:   "drop: machines reject the old key",
}

func phaseLine(s *rotationv1.StatusResponse) string {
	return fmt.Sprintf("Phase %d of %d, %s", slices.Index(s.GetPhases(), s.GetPhase())+1, len(s.GetPhases()), phases[s.GetPhase()])
}

// maxListed limits how many members or pods are listed.
const maxListed = 20

func indented(lines []string) string {
	if more := len(lines) - maxListed; more > 0 {
		lines = append(lines[:maxListed:maxListed], fmt.Sprintf("and %d more", more))
	}
	return "  " + strings.Join(lines, "\n  ") + "\n"
}

// behind lists the lagging members that are skipped, or those that are not.
func behind(s *rotationv1.StatusResponse, skipped bool) (lines []string) {
	for _, b := range s.GetBehind() {
		if b.GetSkipped() != skipped {
			continue
		}
		line := b.GetName()
		if b.GetProblem() != "" {
			line += fmt.Sprintf(": %q", b.GetProblem()) // Quoted, because it comes from another machine.
		}
		lines = append(lines, line)
	}
	return lines
}

// waiting describes what the rotation is waiting for. It is "" for nothing or for the operator.
func waiting(s *rotationv1.StatusResponse) string {
	if lines := behind(s, false); len(lines) > 0 && !awaitsOperator(s) {
		return "Waiting for:\n" + indented(lines) + "`muster rotate skip MEMBER` continues without a member that is down.\n"
	}
	if s.GetPhase() == rotationv1.Phase_PHASE_TRUST && s.GetNotBefore() != nil {
		return fmt.Sprintf("The new key is published, and signs from %s. `muster rotate signing-key --delay 0` ends the delay.\n",
			s.GetNotBefore().AsTime().Local().Format(time.DateTime))
	}
	if s.GetFinishing() && s.GetNotBefore() != nil {
		return fmt.Sprintf("Waiting until %s, so that pods have time to reload their files.\n", s.GetNotBefore().AsTime().Local().Format(time.TimeOnly))
	}
	return ""
}

// awaitsOperator reports whether the operator must take the next step.
func awaitsOperator(s *rotationv1.StatusResponse) bool {
	return s.GetPhase() == rotationv1.Phase_PHASE_READY && !s.GetFinishing()
}

// Describe prints the status of key rotation.
func Describe(out io.Writer, s *rotationv1.StatusResponse) {
	text := "No key rotation is in progress.\n"
	if key := KeyOf(s.GetKey()); s.GetPhase() != rotationv1.Phase_PHASE_UNSPECIFIED {
		text = fmt.Sprintf("Rotating %s.\n%s (since %s)\n%s", key.Name, phaseLine(s), s.GetSince().AsTime().Local().Format(time.DateTime), waiting(s))
		if skipped := behind(s, true); len(skipped) > 0 {
			text += "Skipped:\n" + indented(skipped)
		}
		if awaitsOperator(s) {
			text += key.next + "\n"
		}
	}
	if s.GetSigningAlgorithm() != "" {
		text += "The newest signing key uses " + s.GetSigningAlgorithm() + ".\n"
	}
	text += fmt.Sprintf("\n%-13s%s\n", "KEY", "LAST ROTATED")
	for _, key := range Keys {
		when := "never"
		if at := slices.IndexFunc(s.GetReplaced(), func(r *rotationv1.Replacement) bool { return r.GetKey() == key.ID }); at >= 0 {
			when = s.GetReplaced()[at].GetTime().AsTime().Local().Format(time.DateTime)
		}
		text += fmt.Sprintf("%-13s%s\n", key.Command, when)
	}
	_, _ = io.WriteString(out, text)
}

const (
	pollInterval = 500 * time.Millisecond
	// reportAfter is how long a wait lasts before it is printed. It exceeds the time that members need to
	// learn of a rotation.
	reportAfter = 12 * time.Second
	// unreachableTimeout is how long Follow tolerates that no server responds.
	unreachableTimeout = time.Minute
)

// Follow prints each phase until the rotation finishes or waits for the operator.
func Follow(ctx context.Context, out io.Writer, key Key, getStatus func(context.Context) (*rotationv1.StatusResponse, error)) error {
	var phase, printed string
	for began, answered := time.Now(), time.Now(); ; {
		s, err := getStatus(ctx)
		switch {
		case err != nil && time.Since(answered) > unreachableTimeout:
			return fmt.Errorf("%w; the rotation continues in the background, and `muster rotate status` shows its progress", err)
		case err != nil:
		case s.GetKey() != key.ID:
			_, err := fmt.Fprintln(out, strings.TrimSpace(fmt.Sprintf("Rotated %s; the old one is now rejected. %s", key.Name, key.after)))
			return err
		default:
			answered = time.Now()
			if phaseLine(s) != phase {
				phase, printed, began = phaseLine(s), "", answered
				_, _ = fmt.Fprintln(out, phase)
			}
			if awaitsOperator(s) {
				_, err := fmt.Fprintf(out, "\n%s\n", key.next)
				return err
			}
			if now := waiting(s); now != printed && (time.Since(began) > reportAfter || len(behind(s, false)) == 0) {
				printed = now
				_, _ = io.WriteString(out, now)
			}
		}
		if !wait.Sleep(ctx, pollInterval) {
			return errors.New("interrupted; the rotation continues in the background, and `muster rotate status` shows its progress")
		}
	}
}
