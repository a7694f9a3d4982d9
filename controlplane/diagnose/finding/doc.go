// Package finding says what is wrong with a project. [Check] lets package access examine each API, and applies rules to
// the results.
//
// Each kind of finding is a row of the table in kind.go, which [Kinds] returns. A rule returns problems, and its row
// turns them into findings. A rule decides by the kinds and the reasons of hops, and only quotes their descriptions.
//
// Two groups of findings have no row. The check passes on the warnings of package leniency and the doubts of traces,
// under their own names. The client, package projectcheck, adds the findings that only it can know.
package finding
