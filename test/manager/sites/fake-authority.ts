/** An ACME server on loopback that checks nothing, for the answers that Pebble does not give. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createCsr } from "../../../ca/csr.ts";
import { openIssuer, signLeaf } from "../../../ca/leaf.ts";
import { createRoot } from "../../../ca/root.ts";
import { systemClock } from "../../../lib/clock.ts";
import { systemRandom } from "../../../lib/random.ts";

export type Payload = Readonly<Record<string, unknown>>;
export type Reply = readonly [status: number, body: unknown, headers?: Record<string, string>];

/** A certificate for 127.0.0.1, with its key and its root. */
export async function loopbackCertificate() {
  const modules = { clock: systemClock, random: systemRandom };
  const root = await createRoot(modules);
  const { key, csr } = await createCsr();
  const issuer = openIssuer({ ...root, intermediates: "" });
  const cert = await signLeaf(csr, { hosts: ["127.0.0.1"] }, issuer, 3_600_000, modules);
  return { cert, key, root: root.certificate };
}

export async function openFakeAuthority() {
  const { cert, key, root } = await loopbackCertificate();
  const received: { readonly path: string; readonly payload: Payload }[] = [];
  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = request.url!;
    const encoded: string = JSON.parse((await text(request)) || "{}").payload ?? "";
    const payload: Payload = JSON.parse(Buffer.from(encoded, "base64url").toString() || "{}");
    received.push({ path, payload });
    const [status, body, headers] = answers[path]?.(payload) ?? [404, "not here"];
    response.writeHead(status, { "Replay-Nonce": "n", Location: url + path, ...headers });
    response.end(JSON.stringify(body));
  }
  const server = https.createServer({ cert, key }, (...both) => void answer(...both));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const directory: Record<string, string> = Object.fromEntries(
    ["newNonce", "newAccount", "newOrder", "renewalInfo"].map((name) => [name, `${url}/${name}`]),
  );
  /** By path. */
  const answers: Record<string, (payload: Payload) => Reply> = {
    "/": () => [200, directory],
    "/newNonce": () => [200, {}],
    "/newAccount": () => [201, {}],
    "/newOrder": () => [201, {}],
  };
  return {
    url,
    root,
    directory,
    answers,
    payloadsOf: (path: string) =>
      received.flatMap((one) => (one.path === path ? [one.payload] : [])),
    close(): void {
      server.close();
      server.closeAllConnections();
    },
  };
}

export type FakeAuthority = Awaited<ReturnType<typeof openFakeAuthority>>;
