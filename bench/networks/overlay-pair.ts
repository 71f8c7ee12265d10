import type { Side } from "../containers/side.ts";
import { running, serviceSpec, type TaskInfo } from "../containers/tasks.ts";
import type { BenchModules } from "../suite.ts";
import { until } from "../waiting.ts";
import { Asker, STREAM_PORT } from "./ask.ts";
import { PORT, type ClientLoad } from "./programs/protocol.ts";

const NETWORK = "bench";
const SCRIPTS = "/app";
const SERVER = ["sh", "-c", `iperf3 --server --daemon; exec node ${SCRIPTS}/server.js`];
const CLIENT = ["sh", "-c", 'trap "exit 0" TERM; sleep 1000000 & wait'];
/** The server's ports, published on every node. */
const PUBLISHED = [PORT, STREAM_PORT].map((port) => ({
  Protocol: "tcp",
  TargetPort: port,
  PublishedPort: port,
}));

/** Addresses of the server. */
export type Target = Pick<ClientLoad, "host" | "port">;

interface AttachedTask extends TaskInfo {
  readonly NetworksAttachments?: readonly {
    readonly Network: { readonly ID: string };
    readonly Addresses?: readonly string[];
  }[];
}

interface ServiceInfo {
  readonly Endpoint: {
    readonly VirtualIPs?: readonly { readonly NetworkID: string; readonly Addr?: string }[];
  };
}

/** One system on two hosts: a server on the worker, and a client on the manager. */
export class OverlayPair {
  /** A client in a task on the manager's host. */
  readonly inside: Asker;
  /** Address of the server's task. */
  readonly task: Target;
  /** Address of the server's service. */
  readonly virtual: Target;
  /** The published port on the manager's host. */
  readonly published: Target;

  readonly side: Side;

  private constructor(
    { inside, side }: Pick<OverlayPair, "inside" | "side">,
    hosts: Readonly<Record<"task" | "virtual" | "node", string>>,
  ) {
    this.inside = inside;
    this.side = side;
    this.task = { host: hosts.task, port: PORT };
    this.virtual = { host: hosts.virtual, port: PORT };
    this.published = { host: hosts.node, port: PORT };
  }

  /** @param node address of the manager's host */
  static async form(side: Side, node: string, { signal }: BenchModules): Promise<OverlayPair> {
    const { client } = side.swarm;
    const id = await createOverlay(side, NETWORK);
    const ids = [id];
    const server = await runOn(side, "worker", { name: "server", ids, command: SERVER }, signal);
    const asker = await runOn(side, "manager", { name: "client", ids, command: CLIENT }, signal);
    const { Endpoint } = (await client.call("GET", "/services/server")) as ServiceInfo;
    const addressOn = (network = ""): string | undefined =>
      server.NetworksAttachments?.find(({ Network }) => Network.ID === network)?.Addresses?.[0];
    const service = Endpoint.VirtualIPs?.find(({ NetworkID }) => NetworkID === id);
    const container = asker.Status.ContainerStatus?.ContainerID ?? "";
    const { enter, socketPath } = side.engine;
    const exec = [...enter, "docker", `--host=unix://${socketPath}`, "exec", container];
    const inside = new Asker(exec, ["node", `${SCRIPTS}/client.js`]);
    const pair = new OverlayPair(
      { inside, side },
      {
        task: withoutPrefix(addressOn(id)),
        virtual: withoutPrefix(service?.Addr),
        node,
      },
    );
    const isUp = async (): Promise<true | undefined> =>
      (await inside.answers(pair.task, signal)) || undefined;
    await until("the server answers by its task's address", isUp, signal);
    return pair;
  }
}

/** Creates an overlay and returns its id. */
export async function createOverlay({ swarm }: Side, name: string): Promise<string> {
  const body = { Name: name, Driver: "overlay" };
  return ((await swarm.client.call("POST", "/networks/create", body)) as { readonly Id: string })
    .Id;
}

interface OverlayTask {
  readonly name: string;
  /** Ids of its overlays. */
  readonly ids: readonly string[];
  readonly command: readonly string[];
}

async function runOn(
  side: Side,
  role: "worker" | "manager",
  { name, ids, command }: OverlayTask,
  signal: AbortSignal,
): Promise<AttachedTask> {
  const template = {
    ContainerSpec: { Image: side.image.id, Command: command },
    Networks: ids.map((Target) => ({ Target })),
    Placement: { Constraints: [`node.role==${role}`] },
  };
  const spec = name === "server" ? { EndpointSpec: { Ports: PUBLISHED } } : {};
  const body = serviceSpec(side.image.id, { name, replicas: 1, template, spec });
  await side.swarm.client.call("POST", "/services/create", body);
  const { tasks } = await running(side, { name, count: 1 }, signal);
  return tasks[0] as AttachedTask;
}

function withoutPrefix(address = ""): string {
  return address.replace(/\/.*$/, "");
}
