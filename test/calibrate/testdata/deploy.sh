#!/bin/sh
# Deploys the API of the URL $1, and logs the call like client.sh.
host=${1#https://}
start=$(date +%s.%N)
if curl -fsS --json '{"stageName": "calibration"}' "$AWS_ENDPOINT_URL/restapis/${host%%.*}/deployments"; then result=ok; else result=error; fi
echo "$start $(date +%s.%N) $result" >>"$2"
[ $result = ok ]
