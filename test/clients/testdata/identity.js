// A function that reports its environment, and what the AWS SDK v2 finds. This SDK ignores AWS_ENDPOINT_URL.
const AWS = require("aws-sdk");

exports.handler = async () => {
  const missing = await new AWS.DynamoDB().listTables().promise().then(JSON.stringify, (error) => error.message);
  const s3 = new AWS.S3();
  const object = { Bucket: "of-a-function", Key: "a key/with+signs" };
  await s3.createBucket({ Bucket: object.Bucket }).promise();
  await s3.putObject({ ...object, Body: "stored" }).promise();
  if (String((await s3.getObject(object).promise()).Body) !== "stored") {
    throw new Error("the object has changed");
  }
  return { arn: (await new AWS.STS().getCallerIdentity().promise()).Arn, missing, env: process.env };
};
