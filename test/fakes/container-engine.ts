import { mkdtemp, rm } from "node:fs/promises";
import http, { type IncomingMessage, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import consumers from "node:stream/consumers";
import { join } from "node:path";

/** The API version that an engine supports, and its preferred builder. */
export interface FakeVersions {
  readonly max: string;
  readonly min: string;
  readonly builder: string;
}

export interface FakeNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly Created?: string;
  readonly Labels?: Readonly<Record<string, string>>;
}

const OLD_ENGINE: FakeVersions = { max: "1.41", min: "1.12", builder: "1" };

/** A container engine on its own socket, with one container and one network; API 1.41 by default. */
export class FakeContainerEngine {
  /** Requests in order: method, path and body. */
  readonly seen: string[] = [];
  /** The values of `X-Registry-Auth`, in order. */
  readonly logins: string[] = [];
  /** Paths that a proxy in front of it forbids, with an HTML page. */
  readonly barred = new Set<string>();
  networks: readonly FakeNetwork[] = [{ Id: "n1", Name: "bridge" }];
  /** Replies by path, before its own; a string is sent unchanged. */
  readonly replies: Record<string, unknown> = {};
  /** Whether it leaves new requests unanswered. */
  isHung = false;
  /** Whether it closes a connection at its second request, as an engine does that has just ended an idle one. */
  dropsUsed = false;
  /** The connections that have had a request. */
  readonly used = new Set<unknown>();
  readonly #directory: string;
  readonly #server = http.createServer((request, response) => {
    if (this.dropsUsed && this.used.has(request.socket)) return void request.socket.destroy();
    this.used.add(request.socket);
    this.logins.push(...(request.headersDistinct["x-registry-auth"] ?? []));
    void this.#answer(request, response);
  });

  readonly #versions: FakeVersions;

  private constructor(directory: string, versions: FakeVersions) {
    this.#directory = directory;
    this.#versions = versions;
    this.#server.on("upgrade", (request, socket, head) => {
      this.seen.push(`upgrade ${request.url}`);
      // The client may disconnect before the last bytes are sent.
      socket.on("error", () => {});
      const answer = (body: string): void => {
        socket.write("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
        socket.write(`head:${body}${String(head)}\n`);
        socket.on("data", (data) => socket.write(`echo:${String(data)}`));
        socket.on("end", () => socket.end("bye"));
      };
      consumers.text(request).then(answer, () => socket.destroy());
    });
  }

  static async open(versions = OLD_ENGINE): Promise<FakeContainerEngine> {
    const directory = await mkdtemp(join(tmpdir(), "skep-engine-"));
    const engine = new FakeContainerEngine(directory, versions);
    await new Promise<void>((resolve) => engine.#server.listen(engine.#path, resolve));
    return engine;
  }

  get #path(): string {
    return join(this.#directory, "docker.sock");
  }

  get host(): string {
    return `unix://${this.#path}`;
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    let body = "";
    for await (const chunk of request) body += String(chunk);
    this.seen.push([request.method, request.url, body].filter((part) => part !== "").join(" "));
    if (this.isHung) return;
    const path = (request.url ?? "").replace(/^\/v[\d.]+|\?.*$/g, "");
    response.setHeader("Api-Version", this.#versions.max);
    if (path === "/_ping") response.setHeader("Builder-Version", this.#versions.builder);
    response.setHeader("Content-Type", "application/json");
    const replies: Readonly<Record<string, unknown>> = {
      "/_ping": "OK",
      "/info": { ID: "engine", Containers: 1, ServerVersion: "20.10", Swarm: { NodeID: "other" } },
      "/version": {
        Version: "20.10",
        MinAPIVersion: this.#versions.min,
        Components: [{ Name: "Engine", Details: { Os: "linux" } }],
      },
      "/networks": this.networks,
      ...Object.fromEntries(this.networks.map((network) => [`/networks/${network.Id}`, network])),
      "/networks/bridge": { Id: "n1", Name: "bridge" },
      [`/networks/${"a".repeat(64)}`]: { Id: "a".repeat(64), Name: "host" },
      [`/networks/${"b".repeat(64)}`]: { Id: "b".repeat(64), Name: "mine" },
      "/networks/create": { Id: "n2", Warning: "" },
      "/containers/json": [{ Id: "c1" }],
      "/containers/create": { Id: "c2" },
      "/events": { Type: "container", Action: "start" },
      "/volumes": { Volumes: [{ Name: "local1" }], Warnings: null },
      "/volumes/local1": { Name: "local1", Driver: "local" },
      "/volumes/prune": { VolumesDeleted: null },
      ...this.replies,
    };
    if (this.barred.has(path)) {
      response.writeHead(403, { "Content-Type": "text/html" });
      response.end("<html><body><h1>403 Forbidden</h1></body></html>");
      return;
    }
    if (!(path in replies)) response.statusCode = 404;
    const reply = replies[path] ?? { message: `no such object: ${path}` };
    const text = typeof reply === "string" && path in this.replies ? reply : JSON.stringify(reply);
    response.end(request.method === "HEAD" ? undefined : `${text}\n`);
  }
}
