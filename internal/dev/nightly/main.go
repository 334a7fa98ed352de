// Command nightly proves the core at length: it runs the properties of the core in many
// random histories, over all processors.
// It fails if a test does, or if an operation or a reason occurred so seldom that
// the histories show little of it.
//
//	go run ./internal/dev/nightly -histories 100000
package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

func main() {
	histories := flag.Int("histories", 100_000, "how many random histories to run, over all properties")
	least := flag.Int("least", 1000, "how often each operation and each reason must occur in 100,000 histories")
	seed := flag.Uint64("seed", 1, "the seed from which all histories are drawn, or 0 for a random one")
	only := flag.String("test", "", "run only this test's part of the histories, to repeat a failure")
	flag.Parse()
	if *seed == 0 {
		*seed = rand.Uint64()
	}
	fmt.Println("seed", *seed)
	jobs := split(*histories, *seed)
	if *only != "" {
		jobs, *least = slices.DeleteFunc(jobs, func(j job) bool { return j.test != *only }), 0
	}
	if err := run(jobs, *histories, *least*(*histories)/100_000); err != nil {
		fmt.Fprintln(os.Stderr, "nightly:", err)
		os.Exit(1)
	}
}

func run(jobs []job, histories, least int) error {
	if len(jobs) == 0 {
		return errors.New("-test names no property; see properties.go")
	}
	dir, err := os.MkdirTemp("", "nightly")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if out, err := exec.Command("go", "test", "-c", "-o", dir+"/", "./"+enginePkg, "./"+referencePkg, "./"+lawsPkg).CombinedOutput(); err != nil {
		return fmt.Errorf("building the tests: %w\n%s", err, out)
	}
	r := &runner{binDir: dir, total: histories, began: time.Now()}
	r.runAll(jobs)
	seldom := r.report(os.Stdout, least)
	fmt.Printf("%d histories in %s\n", r.done, time.Since(r.began).Round(time.Second))
	switch {
	case len(r.failed) > 0:
		return fmt.Errorf("failed: %s", strings.Join(r.failed, ", "))
	case seldom > 0:
		return fmt.Errorf("%d operations and reasons occurred less than %d times", seldom, least)
	}
	return nil
}
