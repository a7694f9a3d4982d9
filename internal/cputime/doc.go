// Package cputime reads the CPU time of this process. Unlike the wall clock, it stands still while other processes run.
package cputime
