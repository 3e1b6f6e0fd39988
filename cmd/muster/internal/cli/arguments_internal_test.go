package cli

import (
	"io"
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

func TestCanonicalArguments(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	c := &cobra.Command{Run: func(*cobra.Command, []string) {}}
	c.Flags().String("config", "", "a `FILE`")
	c.Flags().String("name", "", "")
	c.Flags().Bool("volumes", false, "")
	c.Flags().Duration("every", 0, "")
	c.Flags().StringSlice("disable", nil, "")
	got := canonicalArguments(c, []string{"--config", "~/c", "--volumes=no", "--name", "--every=1d", "--every=1d", "--disable", "a, b", "--", "--every=1d"}, io.Discard)
	want := []string{"--config", "/home/ann/c", "--volumes=false", "--name", "--every=1d", "--every=24h0m0s", "--disable", "a,b", "--", "--every=1d"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryCommandExpandsHomeAfterAnEqualsSign(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	args := []string{"kubeconfig", "--output=~/.kube/", "--output=a=~/b", "~/c", "--", "--output=~/d"}
	got := canonicalArguments(Command(), args, io.Discard)
	want := []string{"kubeconfig", "--output=/home/ann/.kube/", "--output=a=~/b", "~/c", "--", "--output=~/d"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
