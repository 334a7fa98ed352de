package main

import (
	"slices"

	"github.com/spf13/cobra"
)

// helpGroups are the sections of `admitctl --help`. Each title must end in "Commands:", which is how
// tools/docs/code_references.py finds them.
var helpGroups = []struct {
	title    string
	commands []string
}{
	{"Policy Commands:", []string{"policy", "replay", "simulate", "tenant"}},
	{"Permit Commands:", []string{"acquire", "exec", "permit", "release", "renew"}},
	{"Job and Event Commands:", []string{"dead", "demand", "events", "jobs", "outbox", "work", "workers"}},
	{"Troubleshooting Commands:", []string{"debug", "explain", "health", "shed", "top"}},
	{"Pause and Resume Commands:", []string{"bucket", "group", "lane"}},
	{"Billing Commands:", []string{"budgets", "ledger", "usage"}},
	{"Cluster Commands:", []string{"bench", "certs", "cluster", "move", "token"}},
}

func groupByTask(root *cobra.Command) {
	for _, group := range helpGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(group.commands, cmd.Name()) {
				cmd.GroupID = group.title
			}
		}
	}
}
