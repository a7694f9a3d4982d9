"""Calls a URL through a pool, and logs each request like client.sh."""
import sys, time, urllib3

pool = urllib3.PoolManager(timeout=1, retries=False)
log = open(sys.argv[2], "a", buffering=1)
while True:
    start = time.time()
    try:
        result = "ok" if pool.request("GET", sys.argv[1]).status == 200 else "error"
    except urllib3.exceptions.HTTPError:
        result = "error"
    end = time.time()
    print(start, end, result, file=log)
    print(result, f"{end - start:.4f}s", flush=True)
    time.sleep(0.1)
