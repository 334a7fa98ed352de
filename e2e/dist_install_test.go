package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

const installPage = "docs/start/install.md"

// installCommands returns the commands of one section of the install page, with one of its tabs.
func installCommands(t *testing.T, section, tab string) []string {
	t.Helper()
	_, text, _ := strings.Cut(readPage(t, installPage), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	var commands []string
	for _, b := range blocks(withTab(t, text, tab)) {
		commands = append(commands, b.lines...)
	}
	if len(commands) == 0 {
		t.Fatalf("%s has no commands under %q", installPage, section)
	}
	return commands
}

func (n *newcomer) followSection(t *testing.T, section, tab string) {
	t.Helper()
	n.run(t, installCommands(t, section, tab)...)
}

// followWithPackages follows a task page, but takes admit from the release files. If the page's first block uses the
// checkout, it must start with the install page's commands, so TestDistInstallFromCheckout runs all that is left out here.
func (k *task) followWithPackages(t *testing.T, page []block) {
	t.Helper()
	install := page[0].lines
	text := strings.Join(install, "\n")
	sdkTab, packageTab := "Python", "Python"
	switch {
	case strings.Contains(text, "npm "):
		sdkTab, packageTab = "Node.js", "npm"
	case strings.Contains(text, "go mod "):
		sdkTab, packageTab = "Go", "Go"
		k.installGo(t)
	}
	addSDK := installCommands(t, "Add an SDK", sdkTab)
	if want := strings.Join(addSDK, "\n"); strings.Contains(text, "$CHECKOUT") && !strings.HasPrefix(text, want) {
		t.Fatalf("line %d: want the commands of %s first:\n%s", page[0].line, installPage, want)
	}
	k.followSection(t, "From release files", packageTab)
	for _, command := range install {
		if !slices.Contains(addSDK, command) {
			k.run(t, command)
		}
	}
	for _, b := range page[1:] {
		k.follow(t, b)
	}
}

// TestDistInstallFromCheckout follows a page in each language as it is written, without the release files.
// It uses a clone of the last commit, because the commands write to the checkout.
func TestDistInstallFromCheckout(t *testing.T) {
	t.Parallel()
	builder := newNewcomer(t)
	builder.installGo(t)
	builder.shell.export(t, "REPO=file://"+harness.Root(t))
	builder.run(t, "unset DIST", `git clone --depth 1 "$REPO" admit && cd admit`)
	builder.followSection(t, "From a checkout", "")
	checkout, path := builder.run(t, "printenv CHECKOUT"), builder.run(t, "printenv PATH")
	for _, name := range []string{"jobs-python", "jobs-typescript", "concurrency-go"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			task := newTask(t, newNewcomer(t))
			task.shell.export(t, "DIST=", "CHECKOUT="+checkout, "PATH="+path)
			for _, b := range exampleBlocks(t, name) {
				task.follow(t, b)
			}
			task.checkFiles(t, name)
		})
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
			n.followSection(t, "From release files", m.tab)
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
		"Python":   {"python3 -m venv venv && . venv/bin/activate", "python -c 'from admit import Client'"},
		"Go":       {"go mod init example", `echo 'package example; import _ "github.com/admitd/admit/client"' > example.go && go mod tidy && go build`},
		"Programs": {"! command -v admitd admitctl", "admitd --version && admitctl --help"},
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
