// Package junit writes the subset of the JUnit XML format that CI systems display.
package junit

import (
	"encoding/xml"
	"fmt"
	"os"
)

// Suite is the content of a file.
type Suite struct {
	XMLName  xml.Name `xml:"testsuite"`
	Name     string   `xml:"name,attr"`
	Tests    int      `xml:"tests,attr"`
	Failures int      `xml:"failures,attr"`
	Errors   int      `xml:"errors,attr"`
	Skipped  int      `xml:"skipped,attr"`
	Time     float64  `xml:"time,attr"`
	Cases    []Case   `xml:"testcase"`
	Warnings string   `xml:"system-out,omitempty"`
}

// Case is a test case. It has passed if it has none of the three messages.
type Case struct {
	Name    string   `xml:"name,attr"`
	Class   string   `xml:"classname,attr"`
	Failure *Message `xml:"failure"`
	Error   *Message `xml:"error"`
	Skipped *Message `xml:"skipped"`
}

// Message explains why a test case has not passed.
type Message struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// Add adds a test case, and counts it.
func (s *Suite) Add(c Case) {
	s.Cases = append(s.Cases, c)
	s.Tests++
	switch {
	case c.Failure != nil:
		s.Failures++
	case c.Error != nil:
		s.Errors++
	case c.Skipped != nil:
		s.Skipped++
	}
}

// Unfinished returns the content of a file until a run has a result, so that an earlier result cannot be mistaken for it.
func Unfinished(name string) Suite {
	s := Suite{Name: name}
	s.Add(Case{
		Name:  "the run has a result",
		Class: "run",
		Error: &Message{Message: "The run has no result: it could not start, or it was stopped. What it printed says why."},
	})
	return s
}

// Write writes a suite to a file.
func Write(name string, suite Suite) error { return write(name, suite) }

// WriteAll writes several suites to a file.
func WriteAll(name string, suites []Suite) error {
	return write(name, struct {
		XMLName xml.Name `xml:"testsuites"`
		Suites  []Suite
	}{Suites: suites})
}

func write(name string, root any) error {
	text, err := xml.MarshalIndent(root, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return os.WriteFile(name, append([]byte(xml.Header), append(text, '\n')...), 0o600)
}
