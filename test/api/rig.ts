import { mkdtemp, rm } from "node:fs/promises";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { openApiServer, type ApiServer } from "../../api/server.ts";
import type { ApiModules } from "../../api/modules.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { FakeControl } from "../fakes/control.ts";
import { FakeSwarmNode } from "../fakes/swarm-node.ts";
import { checkedRequest, type RawReply } from "./openapi/checked-request.ts";

export type { RawReply };

/** The HTTP API with fake collaborators, on a socket in a temporary directory. */
export class Rig {
  readonly control = new FakeControl();
  readonly node = new FakeSwarmNode();
  readonly #directory: string;
  readonly server: ApiServer;

  private constructor(directory: string, engine: ApiServer, parts: Pick<Rig, "control" | "node">) {
    this.#directory = directory;
    this.server = engine;
    this.control = parts.control;
    this.node = parts.node;
  }

  static async open(overrides: Partial<ApiModules> = {}): Promise<Rig> {
    const directory = await mkdtemp(join(tmpdir(), "skep-engine-"));
    const control = new FakeControl();
    const node = new FakeSwarmNode();
    const engine = await openApiServer(
      { hosts: [`unix://${join(directory, "s.sock")}`] },
      {
        control: () => (node.state.controlAvailable ? control.api() : undefined),
        logs: () => undefined,
        taskAccess: () => undefined,
        node,
        clock: systemClock,
        random: new SeededRandom("rig"),
        log: silentLog,
        ...overrides,
      },
    );
    return new Rig(directory, engine, { control, node });
  }

  get socketPath(): string {
    return join(this.#directory, "s.sock");
  }

  async close(): Promise<void> {
    await this.server.close();
    await rm(this.#directory, { recursive: true, force: true });
  }

  docker(): Docker {
    return new Docker({ socketPath: this.socketPath });
  }

  /** Sends a request; `body` is sent as JSON unless it is a string. */
  request(
    method: string,
    path: string,
    body?: unknown,
    headers: Record<string, string> = {},
  ): Promise<RawReply> {
    return checkedRequest(this.socketPath, method, path, body, headers);
  }

  get(path: string): Promise<RawReply> {
    return this.request("GET", path);
  }

  post(path: string, body?: unknown, headers?: Record<string, string>): Promise<RawReply> {
    return this.request("POST", path, body, headers);
  }

  /** Starts a GET with a streaming response. Resolves with the response when its headers have arrived. */
  stream(path: string): Promise<http.IncomingMessage> {
    return new Promise((resolve, reject) => {
      const request = http.get({ socketPath: this.socketPath, path, agent: false }, resolve);
      request.on("error", reject);
    });
  }
}
