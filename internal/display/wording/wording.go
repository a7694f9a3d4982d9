// Package wording formats numbers, names and lists for the sentences of errors and verdicts.
package wording

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Counted returns a number with its noun, in the plural if needed.
func Counted(n int, noun string) string {
	if n != 1 && !strings.HasSuffix(noun, "s") {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Quoted returns s unchanged if all its characters are printable, and otherwise as a quoted Go string.
func Quoted(s string) string {
	for _, r := range s {
		if !strconv.IsPrint(r) || r == '\ufffd' {
			return strconv.Quote(s)
		}
	}
	return s
}

// Word formats a name for use in a sentence. It quotes the name if it is empty or contains spaces,
// punctuation or unprintable characters.
func Word(s string) string {
	if s == "" || strings.ContainsAny(s, " \"'(),;:") {
		return strconv.Quote(s)
	}
	return Quoted(s)
}

// ShortList joins names with commas. It replaces the end of a long list with the number of omitted names.
func ShortList(names []string) string {
	const most = 5
	if more := len(names) - most; more > 1 {
		return strings.Join(names[:most], ", ") + fmt.Sprintf(" and %d more", more)
	}
	return strings.Join(names, ", ")
}

// Statement names a policy's statement by its index, and by its Sid if it has one.
func Statement(index int, sid string) string {
	if sid != "" {
		return fmt.Sprintf("statement %d (%s)", index, Word(sid))
	}
	return fmt.Sprintf("statement %d", index)
}

// ShellWord quotes s as a single word for a POSIX shell, unless it needs no quotes.
func ShellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:,=@%+"
	if s != "" && strings.Trim(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Capitalized returns a clause as the start of a sentence.
func Capitalized(clause string) string {
	_, size := utf8.DecodeRuneInString(clause)
	return strings.ToUpper(clause[:size]) + clause[size:]
}

// List joins names as in "a, b and c".
func List(names []string) string {
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// ShellWords returns a command for POSIX shells that consists of the words.
func ShellWords(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = ShellWord(word)
	}
	return strings.Join(quoted, " ")
}
