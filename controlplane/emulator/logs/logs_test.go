package logs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	logsv1 "github.com/posternhq/postern/proto/postern/logs/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

type lab struct {
	*testing.T
	*server
	now time.Time
}

// newLab returns the service with a group g, which has a stream s.
func newLab(t *testing.T) *lab {
	l := &lab{T: t, now: time.UnixMilli(1_800_000_000_000)}
	l.server = New(service.Config{Cluster: servicetest.NewCluster(), Now: func() time.Time { return l.now }}, &Replica{}).(*server)
	_, err := l.CreateLogGroup(t.Context(), &logsv1.CreateLogGroupRequest{LogGroupName: new("g"), Tags: &awsv1.StringMap{Entries: map[string]string{"a": "1", "b": "2"}}})
	servicetest.Must(t, 0, err)
	l.stream("s")
	return l
}

func (l *lab) stream(name string) {
	l.Helper()
	_, err := l.CreateLogStream(l.Context(), &logsv1.CreateLogStreamRequest{LogGroupName: new("g"), LogStreamName: &name})
	servicetest.Must(l.T, 0, err)
}

// put writes events one millisecond apart.
func (l *lab) put(stream string, messages ...string) {
	l.Helper()
	req := &logsv1.PutLogEventsRequest{LogGroupName: new("g"), LogStreamName: &stream}
	for _, m := range messages {
		l.now = l.now.Add(time.Millisecond)
		req.LogEvents = append(req.LogEvents, &logsv1.InputLogEvent{Timestamp: new(l.now.UnixMilli()), Message: &m})
	}
	_, err := l.PutLogEvents(l.Context(), req)
	servicetest.Must(l.T, 0, err)
}

func (l *lab) filter(req *logsv1.FilterLogEventsRequest) string {
	l.Helper()
	req.LogGroupName = new("g")
	var all []string
	for {
		page, err := l.FilterLogEvents(l.Context(), req)
		for _, e := range servicetest.Must(l.T, page, err).GetEvents() {
			all = append(all, e.GetMessage())
		}
		if req.NextToken = page.NextToken; req.NextToken == nil {
			return strings.Join(all, "|")
		}
	}
}

func TestEvents(t *testing.T) {
	l := newLab(t)
	l.stream("other")
	l.put("s", "START 1", "an ERROR", "END 1")
	start := l.now.Add(time.Millisecond).UnixMilli()
	l.put("other", "START 2", "fine")
	l.put("s", "START 3")
	for want, req := range map[string]*logsv1.FilterLogEventsRequest{
		"START 1|an ERROR|END 1|START 2|fine|START 3": {Limit: new(int32(2))},
		"START 2|fine|START 3":                        {StartTime: &start},
		"START 2|fine":                                {LogStreamNames: []string{"other"}},
		"START 1|START 3":                             {FilterPattern: new(`"START " -2`)},
		"an ERROR|fine":                               {FilterPattern: new("?ERROR ?fine")},
		"":                                            {FilterPattern: new("nothing")},
	} {
		if got := l.filter(req); got != want {
			t.Errorf("%v: %s, want %s", req, got, want)
		}
	}
	_, err := l.FilterLogEvents(t.Context(), &logsv1.FilterLogEventsRequest{LogGroupName: new("g"), FilterPattern: new(`{ $.a = 1 }`)})
	if e := apierr.FromGRPC(err); e == nil || e.Kind != apierr.KindUnsupported {
		t.Errorf("a JSON pattern: %v", err)
	}
	streams, err := l.DescribeLogStreams(t.Context(), &logsv1.DescribeLogStreamsRequest{LogGroupName: new("g"), OrderBy: new("LastEventTime"), Descending: new(true)})
	var names []string
	for _, s := range servicetest.Must(t, streams, err).GetLogStreams() {
		names = append(names, s.GetLogStreamName())
	}
	if !slices.Equal(names, []string{"s", "other"}) {
		t.Errorf("the streams are %v", names)
	}

	// Events older than the group's retention period are gone.
	_, err = l.PutRetentionPolicy(t.Context(), &logsv1.PutRetentionPolicyRequest{LogGroupName: new("g"), RetentionInDays: new(int32(2))})
	servicetest.WantCode(t, err, "InvalidParameterException")
	_, err = l.PutRetentionPolicy(t.Context(), &logsv1.PutRetentionPolicyRequest{LogGroupName: new("g"), RetentionInDays: new(int32(1))})
	servicetest.Must(t, 0, err)
	l.now = l.now.Add(25 * time.Hour)
	l.put("s", "new")
	if got := l.filter(&logsv1.FilterLogEventsRequest{}); got != "new" {
		t.Errorf("after a day: %s", got)
	}
}

// A client that follows a stream gets each event once, in both directions.
func TestStrictModeDropsEventsOutOfRange(t *testing.T) {
	l := newLab(t)
	l.cfg.Cluster.(*servicetest.Cluster).Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: true}))
	req := &logsv1.PutLogEventsRequest{LogGroupName: new("g"), LogStreamName: new("s")}
	for _, offset := range []time.Duration{-15 * 24 * time.Hour, -time.Hour, 3 * time.Hour} {
		event := &logsv1.InputLogEvent{Timestamp: new(l.now.Add(offset).UnixMilli()), Message: new(offset.String())}
		req.LogEvents = append(req.LogEvents, event)
	}
	_, err := l.PutLogEvents(t.Context(), req)
	servicetest.Must(t, 0, err)
	if got := l.filter(&logsv1.FilterLogEventsRequest{}); got != "-1h0m0s" {
		t.Errorf("got the events %q, want only the one in range", got)
	}
}

func TestFollow(t *testing.T) {
	l := newLab(t)
	get := func(req *logsv1.GetLogEventsRequest) (string, *logsv1.GetLogEventsResponse) {
		t.Helper()
		req.LogGroupName, req.LogStreamName, req.Limit = new("g"), new("s"), new(int32(2))
		answer, err := l.GetLogEvents(t.Context(), req)
		var all []string
		for _, e := range servicetest.Must(t, answer, err).GetEvents() {
			all = append(all, e.GetMessage())
		}
		return strings.Join(all, " "), answer
	}
	none, answer := get(&logsv1.GetLogEventsRequest{})
	l.put("s", "1", "2", "3")
	forward := []string{none}
	for range 3 {
		text, next := get(&logsv1.GetLogEventsRequest{NextToken: answer.NextForwardToken})
		forward, answer = append(forward, text), next
	}
	if want := []string{"", "1 2", "3", ""}; !slices.Equal(forward, want) {
		t.Errorf("forward %q, want %q", forward, want)
	}
	latest, answer := get(&logsv1.GetLogEventsRequest{})
	before, _ := get(&logsv1.GetLogEventsRequest{NextToken: answer.NextBackwardToken})
	head, _ := get(&logsv1.GetLogEventsRequest{StartFromHead: new(true)})
	if latest != "2 3" || before != "1" || head != "1 2" {
		t.Errorf("the latest are %q, before them %q, the first %q", latest, before, head)
	}
}

func TestGroups(t *testing.T) {
	l := newLab(t)
	arn := "arn:aws:logs:us-west-2:123456789012:log-group:g"
	_, err := l.CreateLogGroup(t.Context(), &logsv1.CreateLogGroupRequest{LogGroupName: new("g")})
	servicetest.WantCode(t, err, "ResourceAlreadyExistsException", "The specified log group already exists")
	_, err = l.UntagResource(t.Context(), &logsv1.UntagResourceRequest{ResourceArn: &arn, TagKeys: []string{"a"}})
	servicetest.Must(t, 0, err)
	_, err = l.TagResource(t.Context(), &logsv1.TagResourceRequest{ResourceArn: &arn, Tags: &awsv1.StringMap{Entries: map[string]string{"c": "3"}}})
	servicetest.Must(t, 0, err)
	tags, err := l.ListTagsForResource(t.Context(), &logsv1.ListTagsForResourceRequest{ResourceArn: new(arn + ":*")})
	if got := fmt.Sprint(servicetest.Must(t, tags, err).GetTags().GetEntries()); got != "map[b:2 c:3]" {
		t.Errorf("tags %s", got)
	}
	l.put("s", "text")
	_, err = l.DeleteLogGroup(t.Context(), &logsv1.DeleteLogGroupRequest{LogGroupName: new("g")})
	servicetest.Must(t, 0, err)
	_, err = l.FilterLogEvents(t.Context(), &logsv1.FilterLogEventsRequest{LogGroupName: new("g")})
	servicetest.WantCode(t, err, "ResourceNotFoundException", "The specified log group does not exist.")
	_, err = l.CreateLogGroup(t.Context(), &logsv1.CreateLogGroupRequest{LogGroupName: new("g")})
	servicetest.Must(t, 0, err)
	if got := l.filter(&logsv1.FilterLogEventsRequest{}); got != "" || len(l.replica.events.entries) != 1 {
		t.Errorf("a new group has %q, and memory has %d entries, want only the deletion", got, len(l.replica.events.entries))
	}
}

func TestMemoryIsBounded(t *testing.T) {
	l := newLab(t)
	text := strings.Repeat("x", 1<<20)
	for i := range 100 {
		l.put("s", fmt.Sprint(i)+text)
	}
	if l.replica.events.size > maxSize || len(l.replica.events.entries) < 50 {
		t.Errorf("%d entries in %d bytes", len(l.replica.events.entries), l.replica.events.size)
	}
	last, err := l.GetLogEvents(t.Context(), &logsv1.GetLogEventsRequest{LogGroupName: new("g"), LogStreamName: new("s")})
	if events := servicetest.Must(t, last, err).GetEvents(); len(events) != 1 || !strings.HasPrefix(events[0].GetMessage(), "99x") {
		t.Errorf("%d events in an answer", len(events))
	}
}
