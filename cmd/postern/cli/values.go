package cli

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/internal/pattern"
)

// This file parses flag values, whether they come from the command line, the environment or a file.

// switchValue parses booleans. It accepts on and off in addition to kong's spellings.
type switchValue struct{}

// IsBool tells kong that the flag needs no value.
func (switchValue) IsBool() bool { return true }

// Decode implements kong.Mapper.
func (switchValue) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if ctx.Scan.Peek().Type != kong.FlagValueToken {
		target.SetBool(true)
		return nil
	}
	text := fmt.Sprint(ctx.Scan.Pop().Value)
	switch strings.ToLower(text) {
	case "true", "yes", "on", "1":
		target.SetBool(true)
	case "false", "no", "off", "0":
		target.SetBool(false)
	default:
		return fmt.Errorf("%q: must be true or false", text)
	}
	return nil
}

// durationValue parses a duration flag. It requires a unit, because a bare number would mean nanoseconds,
// which no user intends. The tag tiny:"" marks a flag whose usual values are far below a millisecond.
func durationValue(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := parseDuration(text, ctx.Value.Tag.Has("tiny"))
	if err != nil {
		return err
	}
	target.SetInt(int64(d))
	return nil
}

// percentValue parses a flag with the tag type:"percent", whose numbers may end in a percent sign.
func percentValue(ctx *kong.DecodeContext, target reflect.Value) error {
	token, err := ctx.Scan.PopValue("percentage")
	if err != nil {
		return err
	}
	if text, ok := token.Value.(string); ok {
		token.Value = strings.ReplaceAll(strings.TrimSuffix(text, "%"), "%,", ",")
	}
	numbers := kong.NewRegistry().RegisterDefaults().ForValue(target)
	return numbers.Decode(ctx.WithScanner(kong.ScanFromTokens(token)), target)
}

func parseDuration(text string, isTiny bool) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	isNumber := text != "" && strings.Trim(text, "0123456789.") == ""
	switch {
	case err == nil:
		return d, nil
	case isNumber && isTiny:
		return 0, fmt.Errorf("%[1]q has no unit; write %[1]sns for nanoseconds or %[1]sus for microseconds", text)
	case isTiny:
		return 0, fmt.Errorf("%q is not a duration; write a number with a unit, such as 500ns or 2us", text)
	case isNumber:
		return 0, fmt.Errorf("%[1]q has no unit; write %[1]ss for seconds, %[1]sms for milliseconds or %[1]sm for minutes", text)
	}
	return 0, fmt.Errorf("%q is not a duration; write a number with a unit, such as 500ms, 30s, 5m or 24h", text)
}

// kongsWords maps kong's messages about invalid values, which mention Go types, to plainer messages.
var kongsWords = []struct {
	theirs func() *regexp.Regexp
	ours   string
}{
	{pattern.Lazy(`: expected \w+ value but got "EOL" \(<EOL>\)`), " needs a value"},
	{pattern.Lazy(`expected a valid \d+ bit int but got (".*?")`), "$1 is not a whole number"},
	{pattern.Lazy(`expected a valid \d+ bit uint but got (".*?")`), "$1 is not a whole number from 0 on"},
	{pattern.Lazy(`expected a float but got (".*?") \(string\)`), "$1 is not a number"},
	// Do not list the empty string among the allowed values.
	{pattern.Lazy(`,"" but got`), " but got"},
}

// aboutValues applies kongsWords to the message of a usage error.
func aboutValues(message string) string {
	for _, w := range kongsWords {
		message = w.theirs().ReplaceAllString(message, w.ours)
	}
	return message
}
