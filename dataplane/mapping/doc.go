// Package mapping turns a method's request into the request to its backend, and the backend's response into
// the method's response: parameters, templates, content types, and the choice of the integration response.
// A MOCK integration consists of mapping alone.
//
// Compile parses everything that does not depend on the request (mappings, templates, patterns, stage
// variables), so that a call only fills in values. If Compile finds an unsupported feature or an invalid
// template, the calls that need it fail with that reason; they never return a body that API Gateway would
// not have returned.
//
// An Integration is immutable and safe for concurrent use. An Input belongs to one request. The package
// uses neither sockets nor a clock. Edges and TestInvokeMethod follow the same rules because they call the
// same functions.
package mapping
