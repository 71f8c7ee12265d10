// Answers with its version, the client's address and the size of the body. It ends gracefully.
import http from "node:http";

const server = http.createServer(async (request, response) => {
  if (request.url === "/api/hold") return void response.write("held");
  let bytes = 0;
  for await (const chunk of request) bytes += chunk.length;
  response.end(`${process.env.V} ${request.headers["x-forwarded-for"]} ${bytes}`);
});
server.on("upgrade", (_, socket) => {
  socket.on("error", () => {});
  socket.write(
    "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
  );
});
server.listen(8000);
process.on("SIGTERM", () => server.close());
