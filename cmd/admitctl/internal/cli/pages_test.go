package cli

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestPagesPrintAsOneMessage(t *testing.T) {
	for _, output := range []string{OutputJSON, OutputYAML} {
		for _, sizes := range [][]int{{0}, {1}, {2, 1, 3}, {0, 2, 0, 1, 0}} {
			var got, want bytes.Buffer
			var all []*admitv1.UsageRow
			var err error
			pages := (&App{Stdout: &got, Output: output}).Pages()
			for _, size := range sizes {
				for range size {
					group := map[string]string{"tenant": fmt.Sprint("[a]\n  ]\n}\n", len(all)), "model": strings.Repeat("a long name ", 20)}
					all = append(all, &admitv1.UsageRow{Group: group, Grants: 1, Meters: map[string]int64{"money": 5}})
				}
				err = errors.Join(err, pages.Items(&admitv1.GetUsageResponse{Rows: all[len(all)-size:]}))
			}
			rest := &admitv1.GetUsageResponse{FromDate: "2027-01-01", Keys: []string{"model"}, IncompleteDates: []string{"2027-01-02"}}
			err = errors.Join(err, pages.End(rest))
			rest.Rows = all
			err = errors.Join(err, (&App{Stdout: &want, Output: output}).Print(rest, nil))
			if err != nil || got.String() != want.String() {
				t.Errorf("%s, pages of %v: got %v and\n%s\nwant\n%s", output, sizes, err, &got, &want)
			}
		}
	}
}
