"""One tier of a generated application. It runs as a function, or as a web server on the port in its argument."""
import os
import socket
import ssl
import sys
import urllib.request

TIMEOUT = 1
context = ssl.create_default_context() if os.environ["URLS"].split() else None
idle_connections = {}


def query(host):
    pool = idle_connections.setdefault(host, [])
    try:
        connection = pool.pop()
    except IndexError:
        connection = socket.create_connection((host, 5432), TIMEOUT)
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
            return query(host)
        except OSError:
            continue
    return query(hosts[-1])


def work():
    if databases := os.environ["DATABASES"].split():
        query_any(databases)
    for url in os.environ["URLS"].split():
        urllib.request.urlopen(url, timeout=3 * TIMEOUT, context=context).read()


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

    http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()


if __name__ == "__main__":
    serve(int(sys.argv[1]))
