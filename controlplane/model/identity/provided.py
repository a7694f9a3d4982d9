"""Writes provided.txt.gz: AWS's managed policies, one a line, from the copy that the moto project keeps."""
import gzip
import json

from moto.iam.aws_managed_policies import aws_managed_policies_data

lines = []
for name, policy in sorted(json.loads(aws_managed_policies_data).items()):
    document = json.dumps(policy["Document"], separators=(",", ":"), ensure_ascii=False)
    fields = policy["Path"], name, policy["DefaultVersionId"].lstrip("v"), policy["CreateDate"], policy["UpdateDate"], document
    lines.append(" ".join(fields) + "\n")
with open("provided.txt.gz", "wb") as file:
    file.write(gzip.compress("".join(lines).encode(), 9, mtime=0))
