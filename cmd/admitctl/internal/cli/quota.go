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

// AmountsText formats costs or keys as their flags take them, sorted by name.
func AmountsText[V int64 | string](amounts map[string]V) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		parts = append(parts, fmt.Sprintf("%s=%v", name, amounts[name]))
	}
	return strings.Join(parts, ",")
}
