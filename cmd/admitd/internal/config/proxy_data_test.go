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

func TestTheEmbeddedNodeIsBackedUpByDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"data: /srv/proxy/":                 "/srv/proxy-backups",
		"data: data":                        here + "/data-backups",
		"data: .":                           here + "-backups",
		"{data: data, backup_dir: }":        here + "/data-backups",
		"{data: data, backup_dir: /mnt/up}": "/mnt/up",
		`{data: data, backup_dir: ""}`:      "",
	} {
		c, err := loadProxyText(t, text, noEnv, "--target=http://127.0.0.1:1", "--pool=p", "--tenant=acme")
		if got := c.Node().BackupDir; err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", text, got, err, want)
		}
	}
}
