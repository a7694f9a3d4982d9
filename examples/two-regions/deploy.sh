#!/bin/sh
# Deploys the clients' VPC and both regions to the Postern cluster at AWS_ENDPOINT_URL.
set -eu
cd "$(dirname "$0")"

# cloudformation REGION ARGUMENT...
cloudformation() {
  aws cloudformation --endpoint-url "${AWS_ENDPOINT_URL:?must be the URL of a Postern cluster}" --region "$@"
}

# outputs REGION STACK prints a stack's outputs as KEY=VALUE.
outputs() {
  cloudformation "$1" describe-stacks --stack-name "$2" --output text --query "Stacks[0].Outputs[].join('=', [OutputKey, OutputValue])"
}

# site NAME REGION NETWORK ROLE
site() {
  cloudformation "$2" deploy --stack-name "$1" --template-file region.yaml --parameter-overrides "Network=$3" $(outputs us-east-2 clients)
  cloudformation us-east-2 deploy --stack-name "$1" --template-file record.yaml --parameter-overrides "Role=$4" $(outputs "$2" "$1")
}

cloudformation us-east-2 deploy --stack-name clients --template-file clients.yaml
site west us-west-2 10.31 PRIMARY
site east us-east-1 10.32 SECONDARY
