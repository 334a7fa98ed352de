package main

import (
	"io"
	"os"
	"slices"
	"testing"
)

const lawsPkg = "admission/internal/laws"

var twoProperties = []property{{enginePkg, "TestA"}, {lawsPkg, "TestB"}}

func TestEveryPropertyRunsNightly(t *testing.T) {
	found, err := findProperties(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	for p, want := range map[property]bool{
		{enginePkg, "TestHistories"}:                        true, // rapid.Check
		{enginePkg, "TestRefusalsLeaveNoTrace"}:             true, // withHistory
		{lawsPkg, "TestPriority"}:                           true, // checkLaw
		{lawsPkg, "TestSpentBudgetSurvivesUnforcedApplies"}: true, // seeds.Range
		{enginePkg, "TestRetriedSchedulesRunEachJobOnce"}:   true, // eachScheduleSeed
		{enginePkg, "TestMain"}:                             false,
		{referencePkg, "TestAgree"}:                         true,
		{enginePkg, "TestTalliesWantEveryOperation"}:        false,
	} {
		if got := slices.Contains(found, p); got != want {
			t.Errorf("found %v: %t, want %t", p, got, want)
		}
	}
}

func TestSplitDealsOutAll(t *testing.T) {
	var got []property
	for _, j := range split(twoProperties, 3, 1) {
		got = append(got, j.property)
	}
	if want := slices.Repeat(twoProperties, 3); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSeldomIsSeen(t *testing.T) {
	r := &runner{tallies: map[string]map[string]int{}}
	const out = "    tally_test.go:123: tally      999  op Acquire\n    tally_test.go:123: tally  1  claims\n"
	r.addTally(enginePkg, out)
	r.addTally(referencePkg, out)
	if got := r.report(io.Discard, 1000); got != 2 {
		t.Errorf("%d are seldom, want one of each package", got)
	}
	r.addTally(enginePkg, out)
	if got := r.report(io.Discard, 1000); got != 1 {
		t.Errorf("%d are seldom, want 1", got)
	}
	r.addTally(enginePkg, "tally 1000  op Renew")
	if got := r.report(io.Discard, 1000); got != 2 {
		t.Errorf("%d are seldom, want 2: the reference model never saw Renew", got)
	}
}

func TestASeedRepeatsItsJobs(t *testing.T) {
	jobs := split(twoProperties, 2, 1)
	if !slices.Equal(jobs, split(twoProperties, 2, 1)) || jobs[0].seed == split(twoProperties, 2, 2)[0].seed || jobs[0].seed == jobs[1].seed {
		t.Errorf("want the same jobs for the same seed only, each with its own seed: %v", jobs[:2])
	}
}
