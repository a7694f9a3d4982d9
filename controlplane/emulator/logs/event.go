package logs

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	logsv1 "github.com/posternhq/postern/proto/postern/logs/v1"
)

// maxEvents is the default and maximum number of log events in a response. maxAnswer limits the total size
// of their messages.
const (
	maxEvents = 10000
	maxAnswer = 1 << 20
)

// page returns how many events fit into a response, counting from the beginning or from the end.
func page(events []*entry, limit int32, fromEnd bool) int {
	most, size := min(len(events), int(cmp.Or(limit, maxEvents))), 0
	for n := range most {
		at := n
		if fromEnd {
			at = len(events) - 1 - n
		}
		if size += len(events[at].message); size > maxAnswer && n > 0 {
			return n
		}
	}
	return most
}

// during reports whether an entry is an event in the interval from start, inclusive, to end, exclusive.
func (e *entry) during(start, end *int64) bool {
	return !e.created && (start == nil || e.time >= *start) && (end == nil || e.time < *end)
}

// tokenOf returns a pagination token, which consists of a direction and the position of an event, as in
// f/TIME/SERIAL.
func tokenOf(direction byte, at *entry) *string {
	return new(fmt.Sprintf("%c/%d/%d", direction, at.time, at.serial))
}

func readToken(text string) (direction byte, at *entry, err error) {
	at = &entry{}
	if _, err := fmt.Sscanf(text, "%c/%d/%d", &direction, &at.time, &at.serial); err != nil || direction != 'f' && direction != 'b' {
		return 0, nil, invalid("The specified nextToken is invalid.")
	}
	return direction, at, nil
}

func (s *server) GetLogEvents(ctx context.Context, req *logsv1.GetLogEventsRequest) (*logsv1.GetLogEventsResponse, error) {
	_, events, err := s.stream(ctx, cmp.Or(req.GetLogGroupName(), req.GetLogGroupIdentifier()), req.GetLogStreamName())
	if err != nil {
		return nil, err
	}
	events = slices.DeleteFunc(events, func(e *entry) bool { return !e.during(req.StartTime, req.EndTime) })
	// Without a token, read backwards from the end, which returns the latest events.
	direction, at := byte('b'), &entry{time: math.MaxInt64}
	if req.GetStartFromHead() {
		direction, at = 'f', &entry{time: math.MinInt64}
	}
	if req.NextToken != nil {
		if direction, at, err = readToken(req.GetNextToken()); err != nil {
			return nil, err
		}
	}
	i, found := slices.BinarySearchFunc(events, at, order)
	if direction == 'b' {
		events = events[:i]
		events = events[i-page(events, req.GetLimit(), true):]
	} else {
		if found {
			i++
		}
		events = events[i:]
		events = events[:page(events, req.GetLimit(), false)]
	}
	first, last := at, at
	if len(events) > 0 {
		first, last = events[0], events[len(events)-1]
	} else if req.NextToken == nil {
		// The stream has no events yet, so use a position that precedes all future events.
		first, last = &entry{}, &entry{}
	}
	answer := &logsv1.GetLogEventsResponse{NextForwardToken: tokenOf('f', last), NextBackwardToken: tokenOf('b', first)}
	for _, e := range events {
		answer.Events = append(answer.Events, &logsv1.OutputLogEvent{Timestamp: &e.time, Message: &e.message, IngestionTime: &e.ingested})
	}
	return answer, nil
}

func (s *server) FilterLogEvents(ctx context.Context, req *logsv1.FilterLogEventsRequest) (*logsv1.FilterLogEventsResponse, error) {
	matches, err := parsePattern(req.GetFilterPattern())
	if err != nil {
		return nil, err
	}
	after := &entry{time: math.MinInt64}
	if req.NextToken != nil {
		if _, after, err = readToken(req.GetNextToken()); err != nil {
			return nil, err
		}
	}
	_, events, err := s.within(ctx, cmp.Or(req.GetLogGroupName(), req.GetLogGroupIdentifier()), func(e *entry) bool {
		return e.during(req.StartTime, req.EndTime) && order(e, after) > 0 && strings.HasPrefix(e.stream, req.GetLogStreamNamePrefix()) &&
			(len(req.GetLogStreamNames()) == 0 || slices.Contains(req.GetLogStreamNames(), e.stream)) && matches(e.message)
	})
	if err != nil {
		return nil, err
	}
	answer := &logsv1.FilterLogEventsResponse{}
	if n := page(events, req.GetLimit(), false); n < len(events) {
		events = events[:n]
		answer.NextToken = tokenOf('f', events[n-1])
	}
	for _, e := range events {
		answer.Events = append(answer.Events, &logsv1.FilteredLogEvent{
			LogStreamName: &e.stream,
			Timestamp:     &e.time,
			Message:       &e.message,
			IngestionTime: &e.ingested,
			EventId:       new(fmt.Sprintf("%020d%036d", e.time, e.serial)),
		})
	}
	return answer, nil
}

// parsePattern parses a CloudWatch Logs filter pattern that consists of terms. A matching message contains
// either all plain terms or at least one term prefixed with "?". It must contain no term prefixed with "-".
func parsePattern(text string) (matches func(message string) bool, err error) {
	var all, some, none []string
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		if rest[0] == '{' || rest[0] == '[' || rest[0] == '%' {
			return nil, apierr.Unsupported(
				"Postern supports only filter patterns that consist of terms, such as ERROR -debug \"two words\", and not %s", text)
		}
		into := &all
		switch rest[0] {
		case '?':
			into, rest = &some, rest[1:]
		case '-':
			into, rest = &none, rest[1:]
		}
		var term string
		if quoted, ok := strings.CutPrefix(rest, `"`); ok {
			if term, rest, ok = strings.Cut(quoted, `"`); !ok {
				return nil, invalid("Invalid filter pattern: a quotation mark is missing")
			}
		} else {
			term, rest, _ = strings.Cut(rest, " ")
		}
		*into = append(*into, term)
	}
	return func(message string) bool {
		in := func(term string) bool { return strings.Contains(message, term) }
		return !slices.ContainsFunc(all, func(term string) bool { return !in(term) }) &&
			!slices.ContainsFunc(none, in) && (len(some) == 0 || slices.ContainsFunc(some, in))
	}, nil
}
