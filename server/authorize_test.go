package server

import (
	"testing"
	"time"
)

func TestDenialsAreLoggedAtALimitedRate(t *testing.T) {
	var log auditLog
	now, logged := time.Now(), 0
	for range 100 {
		if _, ok := log.allowDenial(now); ok {
			logged++
		}
	}
	if suppressed, ok := log.allowDenial(now.Add(time.Second)); logged != 10 || suppressed != 90 || !ok {
		t.Errorf("logged %d, then reported %d suppressed (%t)", logged, suppressed, ok)
	}
}
