package config

import (
	"os"
	"testing"
)

func TestProxyDataMovesOnlyIntoTheImagesVolume(t *testing.T) {
	fresh, mounted := t.TempDir()+"/admit", t.TempDir()+"/admit"
	if err := os.Mkdir(mounted+"-proxy", 0o700); err != nil {
		t.Fatal(err)
	}
	used := t.TempDir() + "/admit"
	for _, dir := range []string{used + "/proxy", used + "-proxy"} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct{ nodeData, volume, want string }{
		"outside the image":      {fresh, "", fresh + "-proxy"},
		"in the image":           {fresh, fresh, fresh + "/proxy"},
		"with its own mount":     {mounted, mounted, mounted + "-proxy"},
		"with a later mount":     {used, used, used + "/proxy"},
		"another XDG_STATE_HOME": {fresh, "/var/lib/admit", fresh + "-proxy"},
	} {
		if got := defaultProxyData(c.nodeData, c.volume); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
