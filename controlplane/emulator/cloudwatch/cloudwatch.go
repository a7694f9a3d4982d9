// Package cloudwatch implements the part of Amazon CloudWatch that DNS failover needs: metric alarms and the recent
// data of custom metrics.
//
// Alarms and data are records, and their times are on the DNS clock. Nothing runs in the background: an alarm's state
// is derived when it is read, and its actions never run. The server is safe for concurrent use.
package cloudwatch

import (
	"math"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

type server struct {
	cloudwatchv1.UnimplementedCloudWatchServer
	cfg service.Config
}

// New returns the service.
func New(cfg service.Config) cloudwatchv1.CloudWatchServer { return &server{cfg: cfg.WithDefaults()} }

// now returns the time on the DNS clock.
func (s *server) now(v *state.View) time.Time {
	return propagation.ClockOf(v.Settings().GetDnsClock()).Now(s.cfg.Now())
}

func timestamp(t time.Time) *cloudwatchv1.Timestamp {
	return &cloudwatchv1.Timestamp{Seconds: new(float64(t.UnixMilli()) / 1000)}
}

func invalid(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "ValidationError", format, args...)
}

func invalidValue(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "InvalidParameterValue", format, args...)
}

func invalidCombination(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "InvalidParameterCombination", format, args...)
}

// isOutOfRange reports whether CloudWatch refuses a number.
func isOutOfRange(n float64) bool { return math.IsNaN(n) || math.Abs(n) > 0x1p360 }
