// Answers with its version, the client's address and the size of the body. It ends gracefully.
import http from "node:http";
import { hostname } from "node:os";

const server = http.createServer((request, response) => {
  if (request.url === "/api/hold") return void response.write("held");
  if (request.url.startsWith("/replica"))
    return void response.end(`${process.env.V} ${hostname()}`);
  const client = String(request.headers["x-forwarded-for"]);
  let bytes = 0;
  request.on("data", (chunk) => (bytes += chunk.length));
  request.on("end", () => response.end(`${process.env.V} ${client} ${bytes}`));
});
server.on("upgrade", (_, socket) => {
  socket.on("error", () => {});
  socket.write(
    "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
  );
});
server.listen(8000);
process.on("SIGTERM", () => server.close());
