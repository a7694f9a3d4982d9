// Package lambda calls functions through Lambda's Invoke API, wherever they run: on AWS, in SAM's local
// endpoint, LocalStack or moto, in a container image with the runtime interface emulator, or under `postern
// function serve`.
//
// Endpoints maps a function to its server. A Call is one invocation, and Read distinguishes a result from
// an error of the function or of the server. The package dials nothing itself: its users send the requests
// with their own transports.
package lambda
