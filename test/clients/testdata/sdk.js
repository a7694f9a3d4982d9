// Prints what a URL answers to a signed request of the AWS SDK for JavaScript v3.
'use strict';

const { Sha256 } = require('@smithy/core/checksum');
const { NodeHttpHandler } = require('@smithy/node-http-handler');
const { HttpRequest } = require('@smithy/core/protocols');
const { SignatureV4 } = require('@smithy/signature-v4');

async function main() {
  const url = new URL(process.argv[2]);
  const request = new HttpRequest({ method: 'GET', hostname: url.hostname, path: url.pathname, headers: { host: url.hostname } });
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const signer = new SignatureV4({ service: 'execute-api', region: 'us-west-2', credentials, sha256: Sha256 });
  const { response } = await new NodeHttpHandler().handle(await signer.sign(request));
  response.body.pipe(process.stdout);
  process.exitCode = response.statusCode === 200 ? 0 : 1;
}

main();
