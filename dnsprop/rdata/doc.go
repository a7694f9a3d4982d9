// Package rdata parses the values of records in the syntax of Route 53, and domain names as users write
// them.
//
// Every value that it accepts can be encoded in a DNS response: names are within their length limits, and
// record sets fit into a message. The package has no state, and knows neither zones nor permissions.
package rdata
