// Package intercept lets this process decide where the connections of another program
// lead. The program is any command, unmodified, with all processes that it starts.
//
// The kernel hands each connect call of the program to a Supervisor (a seccomp user
// notification, Linux 5.9 and later). It either lets the call continue as if nobody had
// looked, or connects the program's own socket to another address. No data passes
// through this process, so an established connection costs nothing, except that each call of
// sendmsg is inspected: it can name a destination, which the Supervisor may refuse.
//
// It is a convenience for the program, and no way to confine it: 32-bit programs and
// connections made by io_uring are not seen. Where the kernel refuses, Start returns an error.
//
// Which address stands for which is the caller's business.
package intercept
