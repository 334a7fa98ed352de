package cli

import (
	"fmt"
)

// ListFlags select what a list shows.
type ListFlags struct {
	Tenant, Lane, Before string
	Limit                int
}

// pageSize is the most that the API returns at once.
const pageSize = 1000

// Page is how many rows to ask for, with n listed already; 0 means none.
func (f *ListFlags) Page(n int) int32 {
	if f.Limit == 0 {
		return pageSize
	}
	return int32(min(f.Limit-n, pageSize))
}

func (f *ListFlags) Check() error {
	if f.Limit < 0 {
		return &UsageError{fmt.Sprintf("--limit: expected 0 or more, got %d", f.Limit)}
	}
	return nil
}
