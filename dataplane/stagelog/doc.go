// Package stagelog implements the logs of an API's stage: the access log, in the stage's own format, and
// the execution log, in AWS's wording.
//
// A Format produces the access log line of a request. Logs receives the log entries: it stores the latest
// requests of each stage for "postern logs", and forwards everything to a Writer. Neither blocks, so no
// request waits for its log. Package edge decides what is logged.
package stagelog
