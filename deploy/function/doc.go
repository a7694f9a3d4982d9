// Package function runs the handler of a Lambda function as processes on this machine, and serves Lambda's
// Invoke API for it. A handler talks to Lambda's Runtime API, as it does on AWS and in container images, so
// any runtime interface client works unchanged. For Node.js and Python the package includes its own runtime
// loops, which need nothing installed. AWS's own clients for these languages are not used, because both are
// native extensions that must be compiled for each interpreter, together with libcurl.
//
// As on AWS, a process handles one event at a time, and concurrent events get separate processes. A process
// that exceeds the timeout is killed, together with all its child processes.
//
// The package knows neither API Gateway nor a cluster: it serves any caller of the Invoke API.
package function
