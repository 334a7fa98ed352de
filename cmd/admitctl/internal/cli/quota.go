package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// AddQuotaFlags adds --costs and --keys, which describe a request to meters and KEY buckets.
func AddQuotaFlags(cmd *cobra.Command, costs *map[string]int64, keys *map[string]string) {
	cmd.Flags().StringToInt64Var(costs, "costs", nil, "costs by meter, as `METER=N,...`; other meters are charged --cost")
	cmd.Flags().StringToStringVar(keys, "keys", nil, "values for the pool's KEY buckets, as `KEY=VALUE,...`")
}

// FirstChanged returns the first of the flags that was given, as "--name", or "".
func FirstChanged(cmd *cobra.Command, flags ...string) string {
	if i := slices.IndexFunc(flags, cmd.Flags().Changed); i >= 0 {
		return "--" + flags[i]
	}
	return ""
}

// AmountsText formats costs as --costs takes them, sorted by meter.
func AmountsText(amounts map[string]int64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		parts = append(parts, fmt.Sprintf("%s=%d", name, amounts[name]))
	}
	return strings.Join(parts, ",")
}
