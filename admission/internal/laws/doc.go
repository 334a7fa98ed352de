// Package laws tests what admit guarantees its users, under random policies and workloads. The tests use only
// the engine's exported API, and cover the order of grants and the capacity that is kept for waiting work, which the
// reference model leaves out.
//
// The law_ files state the laws. Many draw a world: a pool with one scarce resource, streams of work that compete for
// it, and random features that must not change the outcome. They run it in virtual time, often twice with one
// difference, and compare what each stream received.
//
//	check_test.go      runs a law on many seeds, and reduces a failure to the features that cause it
//	world_test.go      the pool, the streams and the polls
//	features_test.go   the features; idle_limits_test.go has the limits that no workload reaches
//	obstacles_test.go  the limits that stop one stream
//	leader_test.go     drives the engine as the leader does
//	run_test.go        plays a world's streams against the leader
//	workload_test.go   backlogs whose workers have finite capacity; workload_run_test.go plays them
//	resource_test.go   the kinds of scarce resource in a workload, and what each may lose
//	jobs_test.go       jobs of very different sizes and lengths, with their own books
//	backend_test.go    plays calls to a backend behind an adaptive limit
//	failure_test.go    the ways in which a tenant's work fails
//	script_test.go     plays one grant and its release
//	tolerance_test.go  derives the streams' fair shares and tolerances
//	budget_test.go     spends a budget, and tries to get it back by editing the policy
//	min_share_test.go  measures the lanes' shares; min_share_run_test.go plays their backlogs
//	coverage_test.go   fails if no law draws a policy field
//
// A plain run checks the same few seeds each time. To check more, or one:
//
//	go test ./admission/internal/laws -cases 10000
//	go test ./admission/internal/laws -run TestPriority -seed 17
package laws
