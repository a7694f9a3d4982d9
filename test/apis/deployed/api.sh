# A function that is deployed to Postern: /stable calls a published version by its alias, / what was
# deployed last. Prints the API's id.
here=$(dirname "$0")
code=$(mktemp -d)
trap 'rm -rf "$code"' EXIT
(cd "$here" && python3 -m zipfile -c "$code/hello.zip" hello.py)
aws iam create-role --role-name hello --assume-role-policy-document \
  '{"Statement": {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}}' >/dev/null
arn=$(aws lambda create-function --function-name hello --runtime python3.13 --handler hello.handler --zip-file "fileb://$code/hello.zip" \
  --role arn:aws:iam::123456789012:role/hello --environment 'Variables={GREETING=Hello}' --query FunctionArn --output text)
aws lambda publish-version --function-name hello >/dev/null
aws lambda create-alias --function-name hello --name stable --function-version 1 >/dev/null
aws lambda update-function-configuration --function-name hello --environment 'Variables={GREETING=Good day}' >/dev/null

api=$(aws apigateway create-rest-api --name deployed --endpoint-configuration types=REGIONAL --query id --output text)
root=$(aws apigateway get-resources --rest-api-id "$api" --query 'items[0].id' --output text)
stable=$(aws apigateway create-resource --rest-api-id "$api" --parent-id "$root" --path-part stable --query id --output text)
get() {
  aws lambda add-permission --function-name "$2" --statement-id api --action lambda:InvokeFunction \
    --principal apigateway.amazonaws.com >/dev/null
  aws apigateway put-method --rest-api-id "$api" --resource-id "$1" --http-method GET --authorization-type NONE >/dev/null
  aws apigateway put-integration --rest-api-id "$api" --resource-id "$1" --http-method GET --type AWS_PROXY --integration-http-method POST \
    --uri "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/$2/invocations" >/dev/null
}
get "$root" "$arn"
get "$stable" "$arn:stable"
aws apigateway create-deployment --rest-api-id "$api" --stage-name prod >/dev/null
echo "$api"
