// Package gitsource implements the `muster git` commands that manage sources. It writes a source's objects and
// requests, and reads the status. Only the runner deploys or prunes.
package gitsource

import (
	"context"
	"fmt"
	"io"
	"strings"
	"unicode"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk"
)

// Client manages sources with a user's permissions.
type Client struct {
	// API is nil only for a dry run of Add without a cluster.
	API *sdk.Client
	// Namespace is the value of --namespace, and ContextNamespace comes from the kubeconfig.
	Namespace, ContextNamespace string
	// Out receives results, and Err receives progress and warnings.
	Out, Err io.Writer
	// Confirm shows a plan, and returns an error unless the user accepts it.
	Confirm func(plan string) error
	// Remote is set for a user of the dashboard.
	Remote *Remote
}

func (c *Client) report(format string, args ...any) { printLine(c.Out, format, args...) }

func (c *Client) note(format string, args ...any) { printLine(c.Err, format, args...) }

func (c *Client) warn(format string, args ...any) {
	if c.Remote != nil {
		c.Remote.Warn(printable(fmt.Sprintf(format, args...)))
		return
	}
	printLine(c.Err, "Warning: "+format, args...)
}

// reportWithHint adds the next command for a user who has a terminal.
func (c *Client) reportWithHint(text, hint string, args ...any) {
	if c.Remote == nil {
		text += " " + fmt.Sprintf(hint, args...)
	}
	c.report("%s", text)
}

func (c *Client) confirm(plan string) error { return c.Confirm(printable(plan)) }

func printLine(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintln(out, printable(fmt.Sprintf(format, args...)))
}

// printable keeps the texts of a repository from controlling the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || r == '\n' || r == '\t' {
			return r
		}
		return ' '
	}, text)
}

// getOptional returns nil for an object that does not exist.
func getOptional[T sdk.Object](ctx context.Context, c *Client, namespace, name string) (T, error) {
	var none T
	if c.API == nil {
		return none, nil
	}
	object, err := sdk.Get[T](ctx, c.API, namespace, name)
	if apierrors.IsNotFound(err) {
		return none, nil
	}
	return object, err
}
