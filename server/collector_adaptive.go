package server

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var (
	adaptiveLimit = prometheus.NewDesc("admit_adaptive_limit",
		"Current limit of an adaptive bucket of scope POOL.", []string{"pool", "bucket"}, nil)
	adaptiveChange = prometheus.NewDesc("admit_adaptive_last_change",
		"By how much admit_adaptive_limit last changed.", []string{"pool", "bucket", "cause"}, nil)
	adaptiveChangeAge = prometheus.NewDesc("admit_adaptive_last_change_age_seconds",
		"Time since admit_adaptive_limit last changed.", []string{"pool", "bucket"}, nil)
)

func collectAdaptive(gauge func(*prometheus.Desc, float64, ...string), pool, bucket string, a admission.AdaptiveLimit) {
	if a.Limit > 0 {
		gauge(adaptiveLimit, float64(a.Limit), pool, bucket)
	}
	if a.Cause != 0 {
		gauge(adaptiveChange, float64(a.Limit-a.Previous), pool, bucket, strings.TrimPrefix(admitv1.LimitCause(a.Cause).String(), "LIMIT_CAUSE_"))
		gauge(adaptiveChangeAge, a.ChangedAgo.Seconds(), pool, bucket)
	}
}
