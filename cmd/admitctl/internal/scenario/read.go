package scenario

import "github.com/admitd/admit/internal/policy"

// reader reads a scenario file.
type reader struct {
	policy.Reader
	file string
	// runs is the product of the repeat counts of the groups that enclose the step
	// being read.
	runs int64
}
