"""One tier of a generated application. It runs as a function, or as a web server on the port in its argument."""
import os
import socket
import ssl
import sys
import urllib.error
import urllib.request

# A database that has a replica is given up soon. Every other timeout leaves room for a busy machine.
FAILOVER_TIMEOUT = 1
TIMEOUT = 6
context = ssl.create_default_context() if os.environ["URLS"].split() else None
idle_connections = {}


def query(host, timeout):
    pool = idle_connections.setdefault(host, [])
    try:
        connection = pool.pop()
    except IndexError:
        connection = socket.create_connection((host, 5432), timeout)
    connection.sendall(b"select\n")
    if connection.recv(16) != b"row\n":
        raise OSError("the database has closed the connection")
    if os.environ["POOLS"] == "true":
        pool.append(connection)
    else:
        connection.close()


def query_any(hosts):
    """Tries the databases in order, so that the second one is used only while the first one fails."""
    for host in hosts[:-1]:
        try:
            return query(host, FAILOVER_TIMEOUT)
        except OSError:
            continue
    return query(hosts[-1], TIMEOUT)


def work():
    if databases := os.environ["DATABASES"].split():
        query_any(databases)
    for url in os.environ["URLS"].split():
        try:
            urllib.request.urlopen(url, timeout=TIMEOUT, context=context).read()
        except urllib.error.HTTPError:
            # The request to STS is not signed, so its refusal shows that it has arrived.
            if not url.startswith("https://sts."):
                raise


def handler(event, context):
    work()
    return {"statusCode": 200}


def serve(port):
    # A function starts sooner without this import.
    import http.server

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status = 200
            try:
                work()
            except OSError:
                status = 500
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    http.server.ThreadingHTTPServer.request_queue_size = 128
    http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()


if __name__ == "__main__":
    serve(int(sys.argv[1]))
