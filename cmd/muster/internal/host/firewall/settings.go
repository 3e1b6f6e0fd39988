package firewall

import (
	"cmp"
	"encoding/json"
	"net/netip"

	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// settingsFile exists only if a plan was applied with other than the default settings.
const settingsFile = "/etc/muster/firewall.json"

// settings are the choices that later plans, the doctor and the removal must know.
type settings struct {
	DataDir    string         `json:"dataDir,omitempty"`
	From       []netip.Prefix `json:"from,omitempty"`
	TunnelFrom []netip.Prefix `json:"tunnelFrom,omitempty"`
}

func (s settings) dataDir() string { return cmp.Or(s.DataDir, datadir.Default) }

// with adds the choices of a Config.
func (s settings) with(c Config) settings {
	s.DataDir = c.DataDir
	if c.DataDir == datadir.Default {
		s.DataDir = ""
	}
	s.From, s.TunnelFrom = cover(s.From, c.From...), cover(s.TunnelFrom, c.TunnelFrom...)
	return s
}

// loadSettings returns the defaults if the file is missing or damaged.
func (h host) loadSettings() (s settings) {
	_ = json.Unmarshal([]byte(h.read(settingsFile)), &s)
	return s
}

func (h host) saveSettings(s settings) []Step {
	now, _ := json.Marshal(s)
	before, _ := json.Marshal(h.loadSettings())
	if string(now) == string(before) {
		return nil
	}
	return []Step{{Path: settingsFile, Summary: "remember these flags", edit: func(string) string { return string(now) + "\n" }}}
}
