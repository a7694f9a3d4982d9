package usage

import (
	"testing"
	"time"
)

func TestBucketRefillsAfterAClockCorrection(t *testing.T) {
	limit := Limit{Rate: 1, Burst: 1}
	now := time.Unix(1e9, 0)
	b := newBucket(limit, 1, now)
	b.take(limit, 1, now.Add(time.Hour))
	if b.take(limit, 1, now) {
		t.Error("the correction added a token")
	}
	if !b.take(limit, 1, now.Add(time.Second)) {
		t.Error("the bucket is still empty a second after the correction")
	}
}
