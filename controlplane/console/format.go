package console

import (
	"fmt"
	"strconv"
	"time"

	"github.com/posternhq/postern/internal/display/wording"
)

// ago says how long ago an instant was, such as "5 min ago".
func ago(unixNano int64) string {
	switch since := time.Since(time.Unix(0, unixNano)); {
	case since < 5*time.Second:
		return "just now"
	case since < time.Minute:
		return fmt.Sprintf("%d s ago", int(since.Seconds()))
	case since < time.Hour:
		return fmt.Sprintf("%d min ago", int(since.Minutes()))
	case since < 48*time.Hour:
		return fmt.Sprintf("%d h ago", int(since.Hours()))
	default:
		return fmt.Sprintf("%d days ago", int(since.Hours()/24))
	}
}

// dateCell returns a cell for a timestamp of an AWS service. Its text sorts in the order of time.
func dateCell(timestamp string) cell {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05.999-0700"} {
		if at, err := time.Parse(layout, timestamp); err == nil {
			timestamp = at.UTC().Format(time.DateTime)
			break
		}
	}
	return cell{Text: timestamp, Class: "time"}
}

// countedInTemplate is wording.Counted for templates, which pass integers of any type.
func countedInTemplate(n any, noun string) (string, error) {
	count, err := strconv.Atoi(fmt.Sprint(n))
	return wording.Counted(count, noun), err
}
