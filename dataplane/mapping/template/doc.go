// Package template runs the mapping templates of API Gateway, which are written in the language of Apache
// Velocity 1.7.
//
// Parse compiles a template once; it is then immutable and safe for concurrent use. Render evaluates it for
// an Input, which is a plain value: this package knows neither HTTP nor where a request came from.
//
// No Go library runs the language as API Gateway does: with Java's formatting of maps, lists and numbers,
// with Java's methods, and with an empty string for every missing value. The expected outputs in testdata
// come from Velocity itself.
//
// Templates and requests are untrusted. MaxTemplate and the constants beside it limit the size of a
// template and the resources used to render it; MaxSteps bounds the time.
package template
