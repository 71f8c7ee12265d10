/**
 * The demo's service: a small HTTP server that names its replica and node. Browsers get a page, programs get JSON
 * if they ask for it, and all others a line of text.
 */
import http from "node:http";
import os from "node:os";
import { CONTENT_POLICY, page, type Replica } from "./page.ts";

/** The port when the node has not assigned one, as in a container. */
const TARGET_PORT = 8080;

const replica: Replica = {
  task: process.env["TASK"] ?? "?",
  node: process.env["NODE"] ?? os.hostname(),
  release: process.env["RELEASE"] ?? "1",
};
/** `node=address` of each node of the demo. */
const addresses = new Map(
  [...(process.env["ADDRESSES"] ?? "").matchAll(/([^=,]+)=([^,]+)/g)].map(
    ([, node = "", address = ""]) => [node, address] as const,
  ),
);
/** Address of the service on every node. */
const published = [...addresses.values()].map((one) => `${one}:${process.env["PUBLISHED"]}`);

function answer(request: http.IncomingMessage, response: http.ServerResponse): void {
  const accepts = request.headers.accept ?? "";
  // Closing the connection makes the next request go to the next replica.
  response.setHeader("connection", "close");
  response.setHeader("cache-control", "no-store");
  if (accepts.includes("text/html")) {
    const asked = request.headers.host ?? "";
    response.setHeader("content-type", "text/html; charset=utf-8");
    response.setHeader("content-security-policy", CONTENT_POLICY);
    response.end(page(replica, asked, published));
  } else if (accepts.includes("application/json")) {
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify(replica));
  } else {
    const { task, node, release } = replica;
    response.setHeader("content-type", "text/plain; charset=utf-8");
    response.end(`hello from ${task} on ${node}, release ${release}\n`);
  }
}

const server = http.createServer(answer);
const port = Number(process.env["PORT"] ?? TARGET_PORT);
// A process listens on its node's address only, which other machines cannot reach. A container has its own network.
const host = process.env["PORT"] ? addresses.get(replica.node) : undefined;
server.listen(port, host, () => {
  process.stdout.write(`${replica.task} on ${replica.node} listens on port ${port}\n`);
});

// Running requests are answered first.
process.on("SIGTERM", () => server.close(() => process.exit(0)));
