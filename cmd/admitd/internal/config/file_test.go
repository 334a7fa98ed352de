package config

import (
	"reflect"
	"testing"
	"time"
)

func TestFileSpellings(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	for text, set := range map[string]func(*Config){
		"data: ~/admit":                            func(c *Config) { c.Data = "/home/ann/admit" },
		"join: a:1, b:2":                           func(c *Config) { c.Join = []string{"a:1", "b:2"} },
		"join: [&a a, b]\npeer_addr: *a":           func(c *Config) { c.Join, c.PeerAddr = []string{"a", "b"}, "a" },
		"\ufeffdisk_timeout: 1d\n---\n":            func(c *Config) { c.DiskTimeout = 24 * time.Hour },
		"profiles: tRue\nlog_format: JSON":         func(c *Config) { c.Profiles, c.LogFormat = true, "json" },
		`{"$schema": "s", "data": "\/d"}`:          func(c *Config) { c.Data = "/d" },
		"peer_ca:\nlog_level: ~\ntraces_ratio: .5": func(c *Config) { c.TracesRatio = 0.5 },
	} {
		got, want := DefaultConfig(), DefaultConfig()
		set(&want)
		if _, err := decode([]byte(text), nodeForm.flags(&got)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestEmptyDataIsAnError(t *testing.T) {
	var cfg Config
	const want = "line 2: data: expected a directory, got nothing; remove the key to use the default"
	if _, err := decode([]byte("log_level: info\ndata:\n"), nodeForm.flags(&cfg)); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
