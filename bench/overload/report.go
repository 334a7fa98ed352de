package overload

import (
	"fmt"

	"github.com/admitd/admit/bench/result"
)

func report(rounds []round) []result.Fact {
	figure := func(what, unit string, of func(round) float64) result.Fact {
		f := result.Fact{What: what, Unit: unit}
		for _, r := range rounds {
			f.Rounds = append(f.Rounds, of(r))
		}
		return f
	}
	return []result.Fact{
		figure("peak throughput, Acquire and Release pairs", "per second", func(r round) float64 { return r.peak }),
		figure("offered load, relative to peak", "", func(r round) float64 { return r.offered / r.peak }),
		figure("goodput, relative to peak", "", func(r round) float64 { return r.goodput / r.peak }),
		figure("Acquires refused for overload", "", func(r round) float64 { return float64(r.acquiresRefused) }),
		figure("Releases refused for overload", "", func(r round) float64 { return float64(r.releasesRefused) }),
		figure("quiet tenant's p99 at peak throughput", "ms", func(r round) float64 { return r.quietPeak.Seconds() * 1e3 }),
		figure("quiet tenant's p99 under overload, relative to peak", "", func(r round) float64 {
			return r.quietOver.Seconds() / r.quietPeak.Seconds()
		}),
		figure("time for the quiet tenant's latency to recover", "s", func(r round) float64 { return r.recovery.Seconds() }),
	}
}

// releases says whether a Release was ever refused.
func releases(rounds []round) result.Check {
	c := result.Check{What: "no Release was refused for overload"}
	for _, r := range rounds {
		if r.releasesRefused > 0 {
			c.Wrong = fmt.Sprintf("%d were, beside %d Acquires", r.releasesRefused, r.acquiresRefused)
		}
	}
	return c
}
