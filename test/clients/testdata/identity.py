"""A function that reports its environment, and what boto3 finds at the host names of AWS."""
import os

import boto3
import botocore.exceptions


def handler(event, context):
    def client(service):
        return boto3.client(service, endpoint_url=f"https://{service}.us-west-2.amazonaws.com")

    try:
        missing = str(client("dynamodb").list_tables())
    except botocore.exceptions.ClientError as error:
        missing = str(error)
    return {"arn": client("sts").get_caller_identity()["Arn"], "missing": missing, "env": dict(os.environ)}
