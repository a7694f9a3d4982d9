// Calls a URL with fetch, and logs each request like client.sh. It states no durations.
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";

const [url, log] = process.argv.slice(2);
for (;;) {
  const start = Date.now();
  let result = "error";
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(1000) });
    await response.text();
    if (response.ok) result = "ok";
  } catch (error) {
    console.error(error.message);
  }
  appendFileSync(log, `${start / 1000} ${Date.now() / 1000} ${result}\n`);
  console.log(result);
  await setTimeout(100);
}
