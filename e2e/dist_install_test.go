package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

const installPage = "docs/start/install.md"

// followSection runs the commands of one section, with one of its tabs.
func (n *newcomer) followSection(t *testing.T, section, tab string) {
	t.Helper()
	_, text, _ := strings.Cut(readPage(t, installPage), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	if tab != "" {
		text = withTab(t, text, tab)
	}
	for _, b := range blocks(text) {
		n.run(t, b.lines...)
	}
}

// The package managers are pinned in e2e/packagers.
func TestDistPackageManagers(t *testing.T) {
	t.Parallel()
	for _, m := range []struct{ tab, path, run, node string }{
		{"npm", ".bin", "npx --no --", "node"},
		{"pnpm", ".bin", "pnpm exec", "node"},
		{"Yarn 1", "yarn/bin", "yarn run", "node"},
		{"Yarn 4", ".bin", "yarn run", "yarn node"},
		{"Bun", ".bin", "bun run", "bun"},
	} {
		t.Run(m.tab, func(t *testing.T) {
			t.Parallel()
			n := newNewcomer(t)
			n.shell.export(t, "PATH="+filepath.Join(harness.Root(t), "e2e/packagers/node_modules", m.path)+":$PATH", "DO_NOT_TRACK=1")
			// Yarn has a registry of its own, and version 1 would install an earlier build from its cache.
			if m.tab == "Yarn 1" {
				n.shell.export(t, "YARN_REGISTRY=$(npm config get registry)", "YARN_DISABLE_SELF_UPDATE_CHECK=true", "YARN_CACHE_FOLDER="+t.TempDir())
			} else {
				n.shell.export(t, "YARN_NPM_REGISTRY_SERVER=$(npm config get registry)", "YARN_ENABLE_TELEMETRY=0", "YARN_GLOBAL_FOLDER="+t.TempDir())
			}
			if version, ok := strings.CutPrefix(m.tab, "Yarn "); ok { // both claim the same name in .bin
				n.run(t, "yarn --version | grep ^"+version)
			}
			// A build for this machine alone lacks the files that a careless pattern would match.
			n.run(t, "mkdir .dist", `cp "$DIST"/admitd-*.tgz .dist`, "DIST=$PWD/.dist", `echo unusable > "$DIST"/admitd-server-aix-ppc64-0.tgz`)
			n.followSection(t, "Node.js", m.tab)
			n.save(t, "take.mjs", `import { TestNode } from '@admitd/client/testing';
const node = await TestNode.start('pools: [{name: p}]');
await node.client.permit('p', { tenant: 'acme' }, async () => console.log('granted'));
await node.close();`)
			n.run(t, m.run+" admitd --version", m.run+" admitctl --help", m.node+" take.mjs > out", "grep -x granted out")
		})
	}
}

// It installs the last commit, without uncommitted changes.
func TestDistInstallFromGit(t *testing.T) {
	t.Parallel()
	for tab, commands := range map[string][2]string{
		"Programs": {"! command -v admitd", "rm -rf admit-source && admitd --version && admitctl --help"},
		"Python":   {"python3 -m venv venv && . venv/bin/activate", "python -c 'from admit import Client'"},
		"Node.js":  {"npm init --yes", `rm -rf admit && node -e 'new (require("@admitd/client").Client)()'`},
		"Go":       {"go mod init example", `echo 'package example; import _ "github.com/admitd/admit/client"' > example.go && go mod tidy && go build`},
	} {
		t.Run(tab, func(t *testing.T) {
			t.Parallel()
			n := newNewcomer(t)
			n.installGo(t)
			n.shell.export(t, "REPO=file://"+harness.Root(t))
			n.run(t, commands[0])
			n.followSection(t, "From a git URL", tab)
			n.run(t, commands[1])
		})
	}
}

// Builds for AWS Lambda and other targets ask for this tag.
func TestDistWheelsHaveTheManylinux2014Alias(t *testing.T) {
	t.Parallel()
	n := newNewcomer(t)
	wheels, _ := filepath.Glob(filepath.Join(distDir(t), "*manylinux*.whl")) // the pattern is valid
	if len(wheels) == 0 {
		mark.Missing(t, "a wheel for Linux")
	}
	n.run(t, "python3 -m venv venv")
	for _, wheel := range wheels {
		_, cpu, _ := strings.Cut(strings.TrimSuffix(wheel, ".whl"), "musllinux_1_1_")
		n.run(t, `venv/bin/pip download --no-index --find-links "$DIST" --no-deps --platform manylinux2014_`+cpu+" admit-server")
	}
}
