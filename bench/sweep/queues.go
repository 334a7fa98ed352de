package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
)

// tasks is how many jobs a queue library or admitctl work runs.
func tasks(size int) int { return size / 100 }

// queueOperations add tasks one at a time, and then run them. The scripts take Redis's address, a count, and admit's address or "".
func queueOperations() []operation {
	row := func(title, program, script string, withAdmit bool) operation {
		return operation{
			title: title,
			command: func(ctx context.Context, r *rig) (*exec.Cmd, error) {
				args := []string{filepath.Join(r.root, "bench/sweep", script), r.redis.Addr(), fmt.Sprint(tasks(r.size)), ""}
				if withAdmit {
					args[3] = r.node.Target()
				}
				return exec.CommandContext(ctx, r.interpreter(program), args...), nil
			},
			servers: func(r *rig) []int { return slices.Concat(r.node.Processes(), r.redis.Processes()) },
		}
	}
	return []operation{
		row("tasks: Celery alone", "python", "tasks.py", false),
		row("tasks: Celery behind admit", "python", "tasks.py", true),
		row("tasks: BullMQ alone", "typescript", "tasks.mts", false),
		row("tasks: BullMQ behind admit", "typescript", "tasks.mts", true),
		{title: "tasks: admitctl work", command: func(ctx context.Context, r *rig) (*exec.Cmd, error) {
			stopAtLast := fmt.Sprintf(`test "$ADMIT_KEY" != %d || kill $PPID`, tasks(r.size)-1)
			return r.node.Admitctl(ctx, "work", "commands", "--concurrency", "4", "--", "sh", "-c", stopAtLast), nil
		}},
	}
}
