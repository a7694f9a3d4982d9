// A server that responds with the Content-Length and the hash of a request's body. It inherits its listener.
const { createHash } = require("node:crypto");
const { createServer } = require("node:http");

createServer((request, response) => {
  const hash = createHash("sha256");
  request.on("data", (piece) => hash.update(piece));
  request.on("end", () => response.end(`${request.headers["content-length"]} ${hash.digest("hex")}`));
}).listen({ fd: 3 });
