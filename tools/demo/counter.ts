/** A service of the tour's application: answers each request with the request count. */
import http from "node:http";

let visits = 0;

const server = http.createServer((_, response) => response.end(String(++visits)));
server.listen(Number(process.env["PORT"]), () => {
  process.stdout.write(`counting on port ${process.env["PORT"]}\n`);
});

process.on("SIGTERM", () => server.close(() => process.exit(0)));
