package callfault

import (
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/outage"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

var began = time.Unix(1e9, 0)

// injectorOf stores faults, and returns the ID of the last one.
func injectorOf(t *testing.T, faults ...string) (in *Injector, id string) {
	txn := &statev1.Txn{}
	for _, text := range faults {
		f, err := fault.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		id = f.OutageID()
		stored := &outagev1.StoredOutage{Outage: f.Outage(), BeganAt: began.UnixNano()}
		txn.Puts = append(txn.Puts, state.NewRecord(state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: id}, stored))
	}
	store := state.New()
	store.Apply(1, []*statev1.Txn{txn})
	return &Injector{View: store.View, Tally: outage.NewTally("", func() outage.List { return reach.Outages(store.View()) })}, id
}

func TestThreeDeletions(t *testing.T) {
	for _, c := range []struct {
		faults  []string
		refused int
		delay   time.Duration
		// counted is the count of the last fault.
		counted uint64
	}{
		{[]string{"calls ec2 throttle"}, 0, 0, 0},
		{[]string{"calls all throttle first 1"}, 1, 0, 1},
		{[]string{"calls apigateway quotas"}, 2, 0, 2},
		{[]string{"calls all slow 1s"}, 0, 3 * time.Second, 3},
		{[]string{"calls all throttle", "calls apigateway slow 1s"}, 3, 3 * time.Second, 3},
		{[]string{"calls all throttle first 1", "calls apigateway quotas"}, 2, 0, 1},
	} {
		in, id := injectorOf(t, c.faults...)
		refused, delay := 0, time.Duration(0)
		for range 3 {
			result := in.Meet(callOf("DeleteRestApi"), began)
			delay += result.Delay
			if result.Refusal != nil {
				refused++
			}
		}
		counts, isIncomplete := in.Affected(id)
		if !in.IsActive() || refused != c.refused || delay != c.delay || counts["apigateway:DeleteRestApi"] != c.counted || isIncomplete {
			t.Errorf("got %d refusals, the delay %v and the counts %v, want %+v", refused, delay, counts, c)
		}
	}
}

func TestRestartedNodeHasForgottenCalls(t *testing.T) {
	in, id := injectorOf(t, "calls all throttle")
	in.Started = began.Add(time.Second)
	if _, isIncomplete := in.Affected(id); !isIncomplete {
		t.Error("the counts are called complete")
	}
}

func TestThrottlingCodes(t *testing.T) {
	for service, want := range map[string]string{
		"apigateway": "TooManyRequestsException",
		"lambda":     "TooManyRequestsException",
		"ec2":        "RequestLimitExceeded",
		"s3":         "SlowDown",
		"ram":        "ThrottlingException",
		"ssm":        "ThrottlingException",
		"iam":        "Throttling",
	} {
		if got := errorOf(awsmodel.ByID(service), 0).Code; got != want {
			t.Errorf("%s: got %s, want %s", service, got, want)
		}
	}
}
