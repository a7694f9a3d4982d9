#!/bin/sh
# Sends one request to $1, and appends its start, its end and its result to the file $2.
start=$(date +%s.%N)
if curl -fsS -m 1 "$1"; then result=ok; else result=error; fi
echo "$start $(date +%s.%N) $result" >>"$2"
[ $result = ok ]
