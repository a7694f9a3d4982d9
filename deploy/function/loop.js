'use strict';
// Runs a handler of Node.js: loads it, then gets one event at a time from the Runtime API.
const fs = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const { syncBuiltinESMExports } = require('node:module');
const path = require('node:path');
const { pathToFileURL } = require('node:url');

// What is printed into a full pipe would come out later, among the lines of the next event.
for (const stream of [process.stdout, process.stderr]) stream._handle?.setBlocking?.(true);

// Handlers of custom resources answer CloudFormation with TLS at port 443, whatever its URL says.
if (process.env.AWS_ENDPOINT_URL) {
  const cluster = new URL(process.env.AWS_ENDPOINT_URL);
  const original = https.request;
  https.request = (options, ...more) => {
    if (!options.path?.startsWith('/cloudformation-custom-resource-response')) return original(options, ...more);
    return (cluster.protocol === 'http:' ? http.request : original)({ ...options, port: cluster.port }, ...more);
  };
  syncBuiltinESMExports();
}

const [host, port] = process.env.AWS_LAMBDA_RUNTIME_API.split(':');
const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });

function call(method, where, body) {
  return new Promise((resolve, reject) => {
    const request = http.request({ host, port, agent, method, path: '/2018-06-01/runtime/' + where }, (response) => {
      const parts = [];
      response.on('data', (part) => parts.push(part));
      response.on('end', () => resolve({ headers: response.headers, body: Buffer.concat(parts).toString() }));
      response.on('error', reject);
    });
    request.on('error', reject);
    request.end(body);
  });
}

function describe(error) {
  const known = error instanceof Error;
  return JSON.stringify({
    errorType: known ? error.name : typeof error,
    errorMessage: known ? error.message : String(error),
    trace: known && error.stack ? error.stack.split('\n') : [],
  });
}

async function load(name) {
  const dot = name.lastIndexOf('.');
  const file = path.resolve(process.env.LAMBDA_TASK_ROOT, name.slice(0, dot));
  const found = ['.js', '.mjs', '.cjs', '.ts'].map((ending) => file + ending).find((f) => fs.existsSync(f));
  const loaded = await import(pathToFileURL(found).href).catch((error) => {
    if (error.code === 'ERR_UNKNOWN_FILE_EXTENSION' && found.endsWith('.ts')) {
      throw new Error(`${found}: TypeScript needs Node.js 22.18 or later, and this is ${process.versions.node}`);
    }
    const [, sdk] = /^Cannot find (?:module|package) '(@aws-sdk\/[^'/]+)/.exec(error.message) ?? [];
    if (sdk) throw new Error(`Cannot find module ${sdk}, which AWS has for functions: run npm install -g ${sdk}`);
    throw error;
  });
  const handler = loaded[name.slice(dot + 1)] ?? loaded.default?.[name.slice(dot + 1)];
  if (typeof handler !== 'function') throw new Error(`${found} does not export a function ${name.slice(dot + 1)}`);
  return handler;
}

function contextOf(headers, resolve, reject) {
  const id = headers['lambda-runtime-aws-request-id'];
  const deadline = Number(headers['lambda-runtime-deadline-ms']);
  return {
    awsRequestId: id,
    invokedFunctionArn: headers['lambda-runtime-invoked-function-arn'],
    functionName: process.env.AWS_LAMBDA_FUNCTION_NAME,
    functionVersion: process.env.AWS_LAMBDA_FUNCTION_VERSION,
    memoryLimitInMB: process.env.AWS_LAMBDA_FUNCTION_MEMORY_SIZE,
    logGroupName: process.env.AWS_LAMBDA_LOG_GROUP_NAME,
    logStreamName: process.env.AWS_LAMBDA_LOG_STREAM_NAME,
    callbackWaitsForEmptyEventLoop: true,
    getRemainingTimeInMillis: () => Math.max(0, deadline - Date.now()),
    succeed: resolve,
    fail: reject,
    done: (error, value) => (error ? reject(error) : resolve(value)),
  };
}

// A handler answers by a promise or by a callback. What it gives to the callback is returned
// when nothing is left to wait for, such as an open connection, unless it has set
// callbackWaitsForEmptyEventLoop to false. One that does neither has answered null by then.
function run(handler, event, headers) {
  return new Promise((resolve, reject) => {
    let given = null;
    process.removeAllListeners('beforeExit');
    process.once('beforeExit', () => resolve(given));
    const context = contextOf(headers, resolve, reject);
    const promise = handler(event, context, (error, value) => {
      if (error) reject(error);
      else if (context.callbackWaitsForEmptyEventLoop) given = value;
      else resolve(value);
    });
    if (typeof promise?.then === 'function') promise.then(resolve, reject);
  });
}

(async () => {
  let handler;
  try {
    handler = await load(process.env._HANDLER);
  } catch (error) {
    console.error(error);
    await call('POST', 'init/error', describe(error));
    process.exit(1);
  }
  for (;;) {
    const next = await call('GET', 'invocation/next');
    const where = 'invocation/' + next.headers['lambda-runtime-aws-request-id'];
    process.env._X_AMZN_TRACE_ID = next.headers['lambda-runtime-trace-id'] ?? '';
    try {
      const answer = await run(handler, JSON.parse(next.body), next.headers);
      await call('POST', where + '/response', JSON.stringify(answer) ?? 'null');
    } catch (error) {
      console.error(error);
      await call('POST', where + '/error', describe(error));
    }
  }
})();
