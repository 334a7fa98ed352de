package main

import "runtime"

// oneCoreProcessors is the GOMAXPROCS for a single core. With a value of 1, a busy Go runtime
// polls the network only every 10 ms, which delays light callers at each step of a call. With
// several threads, the kernel favors those that have slept. At three times peak load, this
// raised goodput by about 75%.
const oneCoreProcessors = 8

// manageProcessors raises GOMAXPROCS on a single core, unless the environment sets it.
func manageProcessors(lookup func(string) (string, bool)) {
	if _, set := lookup("GOMAXPROCS"); !set && runtime.GOMAXPROCS(0) == 1 {
		runtime.GOMAXPROCS(oneCoreProcessors)
	}
}
