package main

import "runtime"

// oneCoreProcessors is how many goroutines may run at a time on one core. Where that is one,
// Go hears of the network every 10 ms only while there is always something to run, and who
// sends little waits for that at each step of a call. Among threads the kernel lets those go
// first that have slept.
// At three times peak load, this raised goodput by about 75%.
const oneCoreProcessors = 8

// manageProcessors has a single core shared by threads, if GOMAXPROCS does not say otherwise.
func manageProcessors(lookup func(string) (string, bool)) {
	if _, set := lookup("GOMAXPROCS"); !set && runtime.GOMAXPROCS(0) == 1 {
		runtime.GOMAXPROCS(oneCoreProcessors)
	}
}
