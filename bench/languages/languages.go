// Package languages measures the Python and TypeScript SDKs, each in a driver process.
//
// A driver's argument is a JSON object (see settings). For each line of its input, a number
// of seconds, it runs a closed loop and prints a JSON object (see round). It exits at the end
// of its input, or when a call fails.
package languages

import (
	"context"
	"embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed driver.py requirements.txt driver.cjs package.json
var files embed.FS

// Language is a driver with its dependencies. It is a system.System without servers, so
// that it is installed before anything is measured and its versions are on the page.
type Language struct {
	name string
	// sdk is the SDK's source directory.
	sdk string
	// sides are compared with the first.
	sides []side
	// commands are run in the directory of the installation.
	commands func(sdk string) commands

	dir, version string
}

type commands struct {
	install [][]string
	// driver prints its versions if it gets no further argument.
	driver []string
}

// side is a client that a driver can use: id for the driver, name for the page.
type side struct{ id, name string }

// Python is the SDK in the checkout at root, compared with redis.asyncio.
func Python(root string) *Language {
	return &Language{
		name: "Python", sdk: filepath.Join(root, "client", "python"),
		sides: []side{{"admit", "`AsyncClient.take`"}, {"redis", "`redis.asyncio`"}},
		commands: func(sdk string) commands {
			return commands{
				install: [][]string{
					{"python3", "-m", "venv", "venv"},
					{"venv/bin/pip", "install", "--quiet", "-r", "requirements.txt", sdk},
				},
				driver: []string{"venv/bin/python", "driver.py"},
			}
		},
	}
}

// TypeScript is the SDK in the checkout at root, compared with its unary calls and with ioredis.
func TypeScript(root string) *Language {
	return &Language{
		name: "TypeScript", sdk: filepath.Join(root, "client", "typescript"),
		sides: []side{{"admit", "`take`"}, {"unary", "`take` with `session: false`"}, {"redis", "ioredis"}},
		commands: func(sdk string) commands {
			return commands{
				install: [][]string{
					{"make", "-C", sdk, "build"},
					{"npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"},
				},
				driver: []string{"node", "driver.cjs", sdk},
			}
		},
	}
}

func (l *Language) Name() string     { return l.name }
func (l *Language) Version() string  { return l.version }
func (l *Language) Processes() []int { return nil }
func (l *Language) Stop() error      { return nil }

// Start installs the driver in dir.
func (l *Language) Start(ctx context.Context, dir string) (err error) {
	if l.sdk, err = filepath.Abs(l.sdk); err != nil {
		return fmt.Errorf("find the SDK: %w", err)
	}
	l.dir = filepath.Join(dir, "driver")
	if err := os.RemoveAll(l.dir); err != nil { // CopyFS does not overwrite, and -dir may be reused
		return fmt.Errorf("remove the last run's driver: %w", err)
	}
	if err := os.CopyFS(l.dir, files); err != nil {
		return fmt.Errorf("write the driver: %w", err)
	}
	c := l.commands(l.sdk)
	for _, args := range c.install {
		if out, err := l.command(ctx, args).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	out, err := l.command(ctx, c.driver).CombinedOutput()
	if err != nil {
		return fmt.Errorf("read the driver's versions: %w\n%s", err, out)
	}
	l.version = strings.TrimSpace(string(out))
	return nil
}

func (l *Language) command(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = l.dir
	return cmd
}
